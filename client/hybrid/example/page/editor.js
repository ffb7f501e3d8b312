// The actions of the page. An action takes its proposal, version and text at the click. The actions
// of one proposal run one after another; reads, autosaves and other proposals do not wait for them.
import { call, mayPass, newKey, read, send } from "./api.js";
import { Draft } from "./draft.js";
import { hasKept, keep } from "./kept.js";
import { $, notify, onClick, showAudit, showEditor, showList, showSnapshots } from "./view.js";

const FLOOD_VOLLEY = 20;
const FLOOD_LIMIT = 1000;

const editors = new Map(); // By id, for each proposal that this tab has opened.
let openId = location.hash.slice(1);
let proposals = [];
let lastAction;
let adding = false;
let readFailure; // Its notice goes when a read works again.

const pathOf = (id) => `proposals/${encodeURIComponent(id)}`;
const opened = () => editors.get(openId);

function newEditor(proposal) {
  const { id } = proposal;
  const editor = {
    id,
    proposal,
    draft: new Draft(pathOf(id), proposal, () => editor.draft.error?.answer?.status === 404 ? gone(editor) : draw()),
    title: null,          // A typed title, until its rename has ended.
    snapshots: undefined, // Until they are read. Null: they cannot be listed.
    busy: new Map(),      // The waiting actions by name, each with the text of its click.
    queue: Promise.resolve(),
    versions: new Map(),  // From the version before each own write to the one after it.
  };
  return editor;
}

function draw() {
  showEditor(opened(), openId);
  const unsaved = (id) => Boolean(editors.get(id)?.draft.theirs ?? editors.get(id)?.draft.error);
  showList(proposals.map(({ id, ...rest }) => ({ id, ...rest, open: id === openId, unsaved: unsaved(id) })), open);
}

function drawSnapshots() {
  if (opened()) showSnapshots(opened().snapshots, restore);
}

function choose(id) {
  openId = id;
  history.replaceState(null, "", `#${id}`);
  draw();
  drawSnapshots();
}

function open(id) {
  choose(id);
  if (id) fetchProposal(id);
}

function keepTyped({ proposal, draft, title }, withSaved) {
  if (draft.unsaved || (draft.typed && withSaved)) keep(`Your draft of "${proposal.title}"`, draft.text);
  keep(`Your title for "${proposal.title}"`, title?.text);
}

const keepClicked = ({ proposal, busy }, name) => keep(`"${proposal.title}" at your click on ${$(name).textContent}`, busy.get(name));

function close(id) {
  editors.delete(id);
  proposals = proposals.filter((each) => each.id !== id);
  choose(id === openId ? "" : openId);
}

function gone(editor) {
  if (editors.get(editor.id) !== editor) return;
  keepTyped(editor, true);
  close(editor.id);
  notify(`"${editor.proposal.title}" was deleted.`);
}

// A failed read hides no other notice, and says the same only once.
function readFailed({ message }) {
  if ($("notice").hidden && message !== readFailure) notify(message);
  readFailure = message;
}

function readWorked() {
  if ($("notice-text").textContent === readFailure) notify("");
  readFailure = undefined;
}

function fetchProposal(id) {
  const tag = editors.get(id)?.draft.tag;
  return read("fetch", pathOf(id), ({ proposal }) => {
    readWorked();
    if (!editors.has(id)) editors.set(id, newEditor(proposal));
    Object.assign(editors.get(id), { proposal }).draft.follow(proposal, tag);
    draw();
    drawSnapshots();
    fetchSnapshots(editors.get(id));
  }, (error) => {
    if (error.answer.status === 404 && editors.has(id)) gone(editors.get(id));
    else if (mayPass(error.answer) || editors.has(id)) readFailed(error);
    else if (id === openId) {
      notify(error.message);
      choose("");
    }
  });
}

function fetchSnapshots(editor) {
  const show = (snapshots) => {
    editor.snapshots = snapshots;
    drawSnapshots();
  };
  read("snapshots", `${pathOf(editor.id)}/snapshots`, ({ snapshots }) => show(snapshots), () => show(null));
}

const fetchList = () => read("list", "proposals", (answer) => {
  readWorked();
  ({ proposals } = answer);
  draw();
}, readFailed);
const report = () => read("audit report", "audit", showAudit, () => showAudit(null));
const refresh = (id) => Promise.all([id && fetchProposal(id), fetchList(), report()]);

function change(request) {
  lastAction = { ...request, key: newKey() };
  $("repeat").disabled = false;
  return call(lastAction);
}

// `work` gets a function that sends the request. `version` and `text` are those that the user saw.
function act(editor, name, work, { version = editor.proposal.version, text }) {
  const user = $("user").value;
  const write = async (method, suffix, body) => {
    while (editor.versions.has(version)) version = editor.versions.get(version);
    const answer = await change({ name, method, path: pathOf(editor.id) + suffix, body: { ...body, version }, user });
    if (answer.version > version) editor.versions.set(version, answer.version);
    return answer;
  };
  notify("");
  editor.busy.set(name, text);
  draw();
  editor.queue = editor.queue.then(() => work(write))
    .catch((error) => notify(`Cannot ${name} "${editor.proposal.title}". ${error.message}`))
    .then(() => {
      editor.busy.delete(name);
      draw();
      refresh(editors.has(editor.id) && editor.id);
    });
}

// Saves the text at once, although the action may have to wait. The action names that draft, so the
// service refuses it after any later save. A failed action keeps the text.
function actOnDraft(editor, name, work) {
  const { text } = editor.draft;
  const saved = editor.draft.flush();
  saved.catch(() => {}); // The action reports the error.
  act(editor, name, (write) => saved.then((tag) => work(write, { draft_tag: tag }, text)).catch((error) => {
    keepClicked(editor, name);
    throw new Error(`${error.message}${text.trim() && " The text of your click is kept on this page."}`);
  }), { text });
}

const publish = (editor) => actOnDraft(editor, "publish", (write, body) => write("POST", "/publish", body));

const takeSnapshot = (editor) => actOnDraft(editor, "snapshot", async (write, body) => {
  const answer = await write("POST", "/snapshots", body);
  if ("quota_left" in answer) $("quota").textContent = `${answer.quota_left} left today`;
});

function typeTitle() {
  const editor = opened();
  const { version } = editor.title ?? editor.proposal;
  editor.title = { text: $("title").value, version, sent: false };
}

function rename() {
  const editor = opened();
  const title = editor?.title;
  if (!title || title.sent) return;
  title.sent = true;
  act(editor, "rename", async (write) => {
    try {
      const text = title.text.trim();
      if (text !== editor.proposal.title) await write("PATCH", "", { title: text });
      editor.proposal = { ...editor.proposal, title: text };
    } catch (error) {
      keep(`Your title for "${editor.proposal.title}"`, title.text);
      throw error;
    } finally {
      if (editor.title === title) editor.title = null;
    }
  }, { version: title.version });
}

function restore(text) {
  const { draft, proposal, snapshots } = opened();
  if (!snapshots.some((each) => each.text === draft.text)) keep(`"${proposal.title}" before Restore`, draft.text);
  draft.type(text);
}

function remove(editor) {
  if (!confirm(`Delete "${editor.proposal.title}"?`)) return;
  actOnDraft(editor, "delete", async (write, body, text) => {
    await write("DELETE", "", body);
    if (editor.draft.text !== text) keepTyped(editor, true);
    close(editor.id);
  });
}

// The title stays in its field until the proposal exists.
async function add() {
  const title = $("new-title").value;
  notify("");
  const { id } = await change({ name: "add", method: "POST", path: "proposals", body: { title: title.trim() }, user: $("user").value });
  if ($("new-title").value === title) $("create").reset();
  const waits = $("create").contains(document.activeElement); // Otherwise the user may be typing in another proposal.
  if (waits) choose(id);
  refresh(waits && id);
}

// One request after another would stay below the limit over a slow link, or in a busy browser.
async function flood() {
  const ping = () => send({ name: "ping", method: "POST", path: "ping", body: {} });
  let passed = 0;
  let refused;
  for (let sent = 0; sent < FLOOD_LIMIT && refused?.status !== 429; sent += FLOOD_VOLLEY) {
    const answers = await Promise.all(Array.from({ length: FLOOD_VOLLEY }, ping));
    passed += answers.filter((answer) => answer.ok).length;
    refused = answers.find((answer) => answer.status === 429) ?? answers.find((answer) => !answer.ok);
    if (answers.every((answer) => !answer.ok)) break;
  }
  notify(`${passed} requests passed. ${refused?.error ?? "They did not reach the rate limit."}`);
}

async function repeat() {
  const { replayed } = await call({ ...lastAction, old: true });
  if (replayed) notify("The service knew the key. It returned its first answer, and changed nothing.");
  refresh(openId);
}

$("create").addEventListener("submit", async (event) => {
  event.preventDefault();
  if (adding) return;
  $("add").ariaDisabled = adding = true;
  await add().catch((error) => notify(`Cannot add the proposal. ${error.message}`));
  $("add").ariaDisabled = adding = false;
});
$("draft").addEventListener("input", () => opened().draft.type($("draft").value));
$("title").addEventListener("input", typeTitle);
$("title").addEventListener("change", rename);
$("title").addEventListener("blur", rename);
// Such a click starts nothing. This listener comes first, so it sees the state before the click.
for (const name of ["publish", "snapshot"]) {
  $(name).addEventListener("click", () => {
    const { proposal, draft, busy } = opened();
    if (!busy.has(name) || busy.get(name) === draft.text) return;
    keep(`"${proposal.title}" at your next click on ${$(name).textContent}`, draft.text);
    notify(`Your earlier click on ${$(name).textContent} still waits. The text of this click is kept on this page.`);
  });
}
onClick($("publish"), () => publish(opened()));
onClick($("snapshot"), () => takeSnapshot(opened()));
onClick($("delete"), () => remove(opened()));
onClick($("fetch"), () => fetchProposal(openId));
onClick($("save-mine"), () => opened().draft.saveMine());
onClick($("take-theirs"), () => opened().draft.takeTheirs());
$("conflict").addEventListener("click", () => notify(""));
onClick($("close-notice"), () => notify(""));
onClick($("report"), report);
onClick($("repeat"), () => repeat().catch((error) => notify(error.message)));
onClick($("flood"), flood);
addEventListener("beforeunload", (event) => {
  const unsaved = [...editors.values()].some(({ draft, title, busy }) => draft.unsaved || title || busy.size > 0);
  if (unsaved || hasKept() || $("new-title").value) event.preventDefault();
});
addEventListener("pagehide", () => editors.forEach((editor) => {
  keepTyped(editor, false);
  editor.busy.forEach((text, name) => text && keepClicked(editor, name));
}));
addEventListener("hashchange", () => open(location.hash.slice(1)));

draw();
report();
if (openId) fetchProposal(openId);
await fetchList();
if (!openId && proposals.length > 0) open(proposals[0].id);
