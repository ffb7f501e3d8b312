// The actions of the page. They run one after another, so an older draft never overtakes a newer
// one, and "Publish" publishes the text that the user sees.
import { call, newKey, send } from "./api.js";
import { $, notify, showAudit, showList, showProposal, showSnapshots } from "./view.js";

const TYPING_PAUSE_MS = 300;
const SAVE_AGAIN_MS = 2000;
const FLOOD_VOLLEY = 20;
const FLOOD_LIMIT = 1000;

let proposal = null;       // The open one, as it was last fetched.
const unsaved = new Map(); // Drafts that the service has not acknowledged, by the proposal's id.
let saveTimer;
let lastAction;
let queue = Promise.resolve();

function enqueue(work) {
  queue = queue.then(work).catch((error) => notify(error.message));
}
const action = (work) => (argument) => enqueue(async () => {
  notify("");
  await saveDrafts();
  await work(argument);
});

function saveLater(ms) {
  clearTimeout(saveTimer);
  saveTimer = setTimeout(() => enqueue(saveDrafts), ms);
}

function edited() {
  unsaved.set(proposal.id, $("draft").value);
  $("saved").textContent = "Not saved yet";
  saveLater(TYPING_PAUSE_MS);
}

async function saveDrafts() {
  for (const [id, draft] of unsaved) {
    try {
      await call({ name: "autosave", method: "PUT", path: `proposals/${id}/draft`, body: { draft } });
    } catch (error) {
      if ([400, 404].includes(error.answer.status)) unsaved.delete(id);
      else saveLater(SAVE_AGAIN_MS);
      throw error;
    }
    if (unsaved.get(id) === draft) unsaved.delete(id);
    if (unsaved.size === 0) $("saved").textContent = "Saved";
  }
}

function restore(text) {
  $("draft").value = text;
  edited();
}

async function open(id) {
  const { snapshots } = await call({ name: "snapshots", path: `proposals/${id}/snapshots` });
  ({ proposal } = await call({ name: "fetch", path: `proposals/${id}` }));
  showProposal(proposal);
  showSnapshots(snapshots, restore);
  $("draft").value = unsaved.get(id) ?? proposal.draft ?? "";
  history.replaceState(null, "", `#${id}`);
}

async function report() {
  try {
    showAudit(await call({ name: "audit report", path: "audit" }));
  } catch (error) {
    throw new Error(`The audit report cannot be shown. ${error.message}`);
  }
}

// Shows the list, with the proposal `id` open. If there is no such proposal, it opens the first.
async function refresh(id) {
  const { proposals } = await call({ name: "list", path: "proposals" });
  const chosen = proposals.find((each) => each.id === id) ?? proposals[0];
  try {
    if (chosen) await open(chosen.id);
    else showProposal(proposal = null);
  } finally {
    showList(proposals, proposal?.id, action(refresh));
  }
  await report();
}

async function change(name, method, path, body) {
  lastAction = { name, method, path, body, key: newKey(), user: $("user").value };
  $("repeat").disabled = false;
  try {
    const answer = await call(lastAction);
    if ("quota_left" in answer) $("quota").textContent = `${answer.quota_left} left today`;
    await refresh(answer.id ?? proposal.id);
  } catch (error) {
    if (error.answer?.status === 409) await refresh(proposal.id);
    throw error;
  }
}

const create = action((title) => change("add", "POST", "proposals", { title }));
const rename = action((title) => change("rename", "PATCH", `proposals/${proposal.id}`, { title, version: proposal.version }));

/** @param {string} id @param {() => Promise<void>} work */
const whenClicked = (id, work) => $(id).addEventListener("click", action(work));

$("create").addEventListener("submit", (event) => {
  event.preventDefault();
  create($("new-title").value);
  event.target.reset();
});
$("draft").addEventListener("input", edited);
$("title").addEventListener("change", () => rename($("title").value));
whenClicked("publish", () => change("publish", "POST", `proposals/${proposal.id}/publish`, { version: proposal.version }));
whenClicked("snapshot", () => change("snapshot", "POST", `proposals/${proposal.id}/snapshots`, {}));
whenClicked("fetch", () => open(proposal.id));
whenClicked("report", report);
whenClicked("delete", async () => {
  if (confirm(`Delete "${proposal.title}"?`)) await change("delete", "DELETE", `proposals/${proposal.id}`, { version: proposal.version });
});
whenClicked("repeat", async () => {
  const { replayed } = await call({ ...lastAction, old: true });
  await refresh(proposal?.id);
  if (replayed) notify("The service knew the key. It returned its first answer, and changed nothing.");
});
// One request after another would stay below the limit over a slow link, or in a busy browser.
whenClicked("flood", async () => {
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
});
addEventListener("beforeunload", (event) => {
  if (unsaved.size > 0) event.preventDefault();
});

enqueue(() => refresh(location.hash.slice(1)));
