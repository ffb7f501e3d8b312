// Signs in, and shows the page that the address names: #PAGE?PARAMETERS.
import { DOUBT_MS, ageNote, withdrawHealth } from "./age.js";
import { PLACE, connect, mustSignIn, nowMs, session, signIn, signOut } from "./api.js";
import { backups } from "./backups.js";
import * as clusterPages from "./cluster.js";
import { hasUnsavedText } from "./dialog.js";
import { button, byId, el, empty, link, listen, markFocus, update } from "./dom.js";
import { items } from "./items.js";
import { pair } from "./pair.js";
import { partiql } from "./partiql.js";
import { settings } from "./settings.js";
import { askForKey, confirmSignOut } from "./sign_out.js";
import { outageOf, survey } from "./survey.js";
import { tables } from "./tables.js";
import { forgetChanges, keepsChanges } from "./undo.js";

const REFRESH_MS = 2000;
const SLOW_MS = 3000;
const NOTICE_MS = 6000;
const KEY_REFUSED = "This access key was not accepted. It is wrong, has expired or was revoked. Behind a proxy, check also that the " +
  "node gets the header Host unchanged.";
const DATA_PAGES = new Map(Object.entries({ tables, items, settings, pair, partiql, backups }));
const view = byId("view");
const form = byId("sign-in");
let visits = 0;
let shownPage;
let shownAddress;
let noticeTimer;

function complain(text) {
  byId("problem").textContent = text;
  byId("problem").hidden = !text;
}

function tell(text) {
  byId("notice").textContent = text;
  clearTimeout(noticeTimer);
  noticeTimer = setTimeout(() => byId("notice").replaceChildren(), NOTICE_MS);
}

function go(page, parameters) {
  history.pushState(null, "", `#${page}?${new URLSearchParams(Object.entries(parameters).filter(([, value]) => value))}`);
  show();
}

function leave(why) {
  signOut();
  forgetChanges();
  show();
  complain(why);
}

// Goes on with a new key.
function resume() {
  byId("key-id").textContent = session().id;
  if (!document.querySelector("dialog")) show();
}

// One stay on a page. Answers that arrive after the next has begun are dropped.
function beginVisit() {
  const number = ++visits;
  const current = () => number === visits;
  const fail = (error) => {
    if (!current()) return;
    if (!error.badKey) complain(error.message);
    else if (keepsChanges() || hasUnsavedText()) askForKey(visit, KEY_REFUSED, resume, () => leave(KEY_REFUSED));
    else leave(KEY_REFUSED);
  };
  const attempt = (work) => {
    if (current()) complain("");
    return work().catch(fail);
  };
  // Says when the page's figures were asked for. Without a time it has none.
  const date = (atMs, refresh) => current() && byId("age").replaceChildren(...atMs ? [ageNote(atMs, refresh)] : []);
  const visit = { current, fail, attempt, go, tell, complain, date, repeat: (work) => repeat(work, visit, nowMs()) };
  return visit;
}

// Repeats `work` while the page is seen. Its failure is shown until it succeeds. `atMs` is the time of its last success.
function repeat(work, visit, atMs, complaint) {
  const doubt = () => visit.current() && withdrawHealth(view);
  const doubting = setTimeout(doubt, atMs + DOUBT_MS - nowMs());
  setTimeout(async () => {
    if (!visit.current()) return;
    const [seen, askedMs] = [!document.hidden, nowMs()];
    const failure = seen && await work().then(() => null, (error) => error);
    clearTimeout(doubting);
    if (failure) {
      doubt();
      visit.fail(failure);
    } else if (visit.current() && complaint === byId("problem").textContent) {
      complain("");
    }
    repeat(work, visit, seen && !failure ? askedMs : atMs, failure?.message);
  }, REFRESH_MS);
}

// `shown` is the last survey.
async function watch(render, visit, shown) {
  if (!visit.current()) return;
  const doubt = () => shown && visit.current() && update(view, withdrawHealth(el("div", render({ ...shown, outdated: true }))));
  const doubting = shown && setTimeout(doubt, shown.atMs + DOUBT_MS - nowMs());
  try {
    const cluster = !document.hidden && await survey();
    if (cluster && visit.current()) {
      shown = cluster;
      complain("");
      update(view, el("div", render(cluster)));
      visit.date(cluster.atMs);
    }
  } catch (error) {
    if (error.denied && visit.current()) {
      if (!location.hash) return location.replace("#tables");
      return view.replaceChildren(empty("This access key may not view the cluster. It needs the right --cluster view."));
    }
    doubt();
    visit.fail(error);
  } finally {
    clearTimeout(doubting);
  }
  setTimeout(watch, REFRESH_MS, render, visit, shown);
}

/** @param {string} page @param {string | undefined} table @returns {void} */
function nameThePage(page, table) {
  const section = table ? "#tables" : `#${page}`;
  const tabs = [...byId("pages").children];
  for (const tab of tabs) tab.ariaCurrent = tab.hash === section ? "page" : null;
  const name = mustSignIn() ? "Sign in" : table ?? tabs.find((tab) => tab.hash === section)?.text ?? "Tables";
  document.title = `${name} · ${PLACE} · Fastpath`;
  Object.assign(byId("heading"), { textContent: name, hidden: mustSignIn() || Boolean(table) }); // A table's page has its own.
}

// Shows the page that `read` returns. Each page gives the date of its own figures.
async function load(read, visit) {
  let content;
  // Without a majority, calls fail only at their deadlines. The nodes tell the reason much earlier.
  const slow = setTimeout(async () => {
    const outage = visit.current() && await survey().then(outageOf, () => "");
    if (!outage || content || !visit.current()) return;
    view.prepend(el("p.empty.bad", { role: "status" }, `The cluster is not available: ${outage}. `, link("overview", {}, "See the overview")));
  }, SLOW_MS);
  content = await visit.attempt(read);
  clearTimeout(slow);
  if (!visit.current()) return;
  if (content) view.replaceChildren(content);
  else view.append(el("p.empty", button("Try again", show)));
}

function show() {
  const visit = beginVisit();
  const [asked, query] = location.hash.slice(1).split("?");
  const page = DATA_PAGES.has(asked) || asked in clusterPages ? asked : "overview";
  const parameters = Object.fromEntries(new URLSearchParams(query));
  nameThePage(page, parameters.table);
  form.hidden = !mustSignIn();
  view.hidden = byId("pages").hidden = mustSignIn();
  byId("account").hidden = !session();
  byId("key-id").textContent = session()?.id;
  for (const dialog of document.querySelectorAll("dialog")) dialog.remove();
  const enter = () => document.activeElement === document.body && view.focus({ preventScroll: true });
  const refocus = page === shownPage ? markFocus(view) : enter;
  shownPage = page;
  shownAddress = location.href;
  tell("");
  view.replaceChildren();
  complain("");
  visit.date();
  if (mustSignIn()) return form.key.focus();
  if (!DATA_PAGES.has(page)) return watch(clusterPages[page], visit);
  return load(() => DATA_PAGES.get(page)(parameters, visit), visit).then(() => visit.current() && refocus());
}

// A key's whole line may be pasted or typed into the first field.
listen(form.key, {
  input() {
    const [id, secret, token = ""] = form.key.value.trim().split(/\s+/);
    if (!secret) return;
    [form.key.value, form.secret.value, form.token.value] = [id, secret, token];
    form.secret.focus();
  },
});
listen(form, {
  submit() {
    const [secret, token = form.token.value.trim()] = form.secret.value.trim().split(/\s+/);
    signIn(form.key.value.trim(), secret, token);
    form.secret.value = form.token.value = "";
    show();
  },
});
addEventListener("submit", (event) => event.preventDefault());
// The second click of a double click may come after the first has been answered, or land on a new dialog's button.
addEventListener("click", (event) => {
  if (event.detail < 2 || !event.target.closest("button:not(.repeats)")) return;
  event.preventDefault();
  event.stopPropagation();
}, true);
addEventListener("keydown", (event) => {
  if (event.key !== "Enter") return;
  const inText = event.target.matches("textarea");
  // Not on a button such as Cancel, which has the focus when a question opens.
  const submits = event.target.form && event.target.type !== "button" && (event.ctrlKey || event.metaKey);
  if (submits || (event.repeat && !inText)) event.preventDefault(); // A held key acts once.
  if (submits && !event.repeat) event.target.form.requestSubmit();
}, true);
listen(byId("sign-out"), { click: () => keepsChanges() ? confirmSignOut(() => leave("")) : leave("") });
byId("place").textContent = PLACE;
byId("unencrypted").hidden = isSecureContext;
// A page cannot refuse Back or Forward, so it returns to its address.
addEventListener("hashchange", () => {
  if (!hasUnsavedText()) return show();
  if (location.href !== shownAddress) history.pushState(null, "", shownAddress);
  return tell("The dialog has unsaved changes or is at work. Finish or close it first.");
});
connect().then(show, (error) => complain(error.message));
