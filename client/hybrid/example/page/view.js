// Draws the page. Users' text goes into text nodes only, never into HTML.
const CALLS_SHOWN = 14;

export const $ = (id) => document.getElementById(id);

// A double click counts once, and a click on a waiting action not at all.
/** @param {HTMLElement} target @param {() => unknown} click */
export function onClick(target, click) {
  target.addEventListener("click", (event) => {
    if (event.detail < 2 && target.ariaDisabled !== "true") click();
  });
}

function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
}
const span = (className, text) => element("span", { className }, text);
/** @param {() => void} click @param {object} properties @param {...(Node|string)} children */
function button(click, properties, ...children) {
  const made = element("button", properties, ...children);
  onClick(made, click);
  return made;
}
const row = (...cells) => element("tr", {}, ...cells.map((cell) => element("td", {}, cell)));
const badge = (store) => span(`store ${store}`, store);
const time = (ms) => new Date(Number(ms)).toLocaleTimeString();

export function notify(text) {
  $("notice-text").textContent = text;
  $("notice").hidden = !text;
}

let shownList;

// New buttons would lose the focus, or a click that has begun. So the list is drawn only if it has changed.
export function showList(proposals, open) {
  const list = JSON.stringify(proposals);
  if (list === shownList) return;
  shownList = list;
  $("proposals").replaceChildren(...proposals.map((each) => element("li", {},
    button(() => open(each.id), { ariaCurrent: each.open }, each.title, span("hint", `${each.state}, ${each.editor}`),
      each.unsaved ? span("pill danger", "not saved") : ""))));
}

// Setting the same value again would move the caret.
function fill(field, text) {
  if (field.value !== text) field.value = text;
}

function statusOf({ theirs, error, unsaved }) {
  if (theirs) return "Not saved: there are two texts";
  if (error) return `Not saved. ${error.message}`;
  return unsaved ? "Not saved yet" : "Saved";
}

// Without an editor, `id` names the proposal that is being fetched.
export function showEditor(editor, id) {
  $("editor").hidden = !editor;
  $("nothing").hidden = Boolean(editor);
  $("nothing").textContent = id ? "Loading…" : "Choose a proposal, or add one.";
  if (!editor) return;
  const { proposal, draft, title, busy } = editor;
  fill($("title"), title?.text ?? proposal.title);
  fill($("draft"), draft.text);
  fill($("theirs"), draft.theirs?.draft ?? "");
  $("conflict").hidden = !draft.theirs;
  $("saved").textContent = statusOf(draft);
  $("saved").classList.toggle("danger", Boolean(draft.theirs ?? draft.error));
  $("state").textContent = proposal.state;
  $("published").textContent = proposal.published ?? "";
  $("waiting").textContent = busy.size > 0 ? `Waiting: ${[...busy.keys()].join(", ")}` : "";
  for (const name of ["publish", "snapshot", "delete"]) $(name).ariaDisabled = busy.has(name);
}

export function showSnapshots(snapshots, restore) {
  $("snapshots").dataset.empty = snapshots ? "There are none yet." : snapshots === null ? "They cannot be listed now." : "Loading…";
  $("snapshots").replaceChildren(...(snapshots ?? []).map(({ at_ms, by, text }) => element("li", {},
    span("hint", `${time(at_ms)}, ${by}`), span("text", text), button(() => restore(text), {}, "Restore"))));
}

export function showKept(kept, discard) {
  $("kept").hidden = kept.length === 0;
  $("kept-texts").replaceChildren(...kept.map((each) => element("li", {},
    element("div", { className: "line" }, span("hint", each.label), button(() => discard(each), {}, "Discard")),
    element("textarea", { value: each.text, readOnly: true, rows: 2, ariaLabel: each.label }))));
}

// Null: the report has failed, and its old rows stay.
export function showAudit(report) {
  $("audit-source").replaceChildren(report ? badge(report.store) : span("pill danger", "not available"));
  if (report) $("audit").replaceChildren(...report.rows.map(({ at_ms, editor, action, title }) => row(time(at_ms), editor, action, title)));
}

// `answer` is what api.js returns.
export function showCall(name, answer) {
  const outcome = answer.ok ? badge(answer.store) : span("pill danger", answer.status || "no answer");
  const line = row(answer.replayed ? `${name}, repeated` : name, outcome, answer.ms ? `${answer.ms} ms` : "");
  line.title = `trace id ${answer.trace}`;
  $("calls").prepend(line);
  $("calls").children[CALLS_SHOWN]?.remove();
}
