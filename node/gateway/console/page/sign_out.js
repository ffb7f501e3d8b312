// Asks before the end of a session discards the tab's undo or an open edit.
import { signIn } from "./api.js";
import { ask, openDialog } from "./dialog.js";
import { button, el, listen } from "./dom.js";
import { textField } from "./fields.js";

const AT_STAKE = "Signing out discards the undo of this tab's changes, and any open edit.";

/** @param {() => void} leave @returns {void} */
export function confirmSignOut(leave) {
  ask({}, { title: "Sign out?", action: "Discard and sign out", danger: true }, [el("p", AT_STAKE)], async () => leave());
}

// For a key that is no longer accepted. All other dialogs stay open.
/** @param {object} visit @param {string} why @param {() => void} resume @param {() => void} leave @returns {void} */
export function askForKey(visit, why, resume, leave) {
  if (document.querySelector("form.new-key")) return;
  const fields = [textField("Access key ID", "", { required: true }),
    ...["Secret", "Session token"].map((title) => textField(title, "", { type: "password" }))];
  openDialog(visit, "Sign in again", ({ form, close }) => {
    form.className = "new-key";
    listen(form, {
      submit() {
        const [id, secret = "", token = ""] = fields.map((field) => field.read()).join(" ").trim().split(/\s+/);
        signIn(id, secret, token);
        close();
        resume();
      },
    });
    form.append(el("div.heading", el("h2", "Sign in again")), el("div.fields", el("p", why), el("p", AT_STAKE), fields),
      el("footer", el("span", button("Discard and sign out", leave, ".bad")), button("Cancel", close), el("button.primary", "Sign in")));
  });
}
