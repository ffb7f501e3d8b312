// Draws the page. Users' text goes into text nodes only, never into HTML.
const CALLS_SHOWN = 14;

export const $ = (id) => document.getElementById(id);

function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
}
const span = (className, text) => element("span", { className }, text);
/** @param {() => void} click @param {object} properties @param {...(Node|string)} children */
function button(click, properties, ...children) {
  const made = element("button", properties, ...children);
  made.addEventListener("click", click);
  return made;
}
const row = (...cells) => element("tr", {}, ...cells.map((cell) => element("td", {}, cell)));
const badge = (store) => span(`store ${store}`, store);
const time = (ms) => new Date(Number(ms)).toLocaleTimeString();

export function notify(text) {
  $("notice").textContent = text;
  $("notice").hidden = !text;
}

export function showList(proposals, openId, open) {
  $("proposals").replaceChildren(...proposals.map(({ id, title, state, editor }) => element("li", {},
    button(() => open(id), { ariaCurrent: id === openId }, title, span("hint", `${state}, ${editor}`)))));
}

// Leaves the draft alone: the user may be typing.
export function showProposal(proposal) {
  $("editor").hidden = !proposal;
  $("nothing").hidden = Boolean(proposal);
  if (!proposal) return;
  $("title").value = proposal.title;
  $("state").textContent = proposal.state;
  $("published").textContent = proposal.published ?? "";
}

export function showSnapshots(snapshots, restore) {
  $("snapshots").replaceChildren(...snapshots.map(({ at_ms, by, text }) => element("li", {},
    span("hint", `${time(at_ms)}, ${by}`), span("text", text), button(() => restore(text), {}, "Restore"))));
}

export function showAudit({ rows, store }) {
  $("audit").replaceChildren(...rows.map(({ at_ms, editor, action, title }) => row(time(at_ms), editor, action, title)));
  $("audit-source").replaceChildren(badge(store));
}

// `answer` is what api.js returns.
export function showCall(name, answer) {
  const outcome = answer.ok ? badge(answer.store) : span("pill danger", answer.status || "no answer");
  const line = row(answer.replayed ? `${name}, repeated` : name, outcome, answer.ms ? `${answer.ms} ms` : "");
  line.title = `trace id ${answer.trace}`;
  $("calls").prepend(line);
  $("calls").children[CALLS_SHOWN]?.remove();
}
