// Keeps the tab's last changes of items in memory, and takes them back. An undo never overwrites a later change.
import { BODY_LIMIT_BYTES, sizeOf } from "./api.js";
import { button, el, link, listen } from "./dom.js";
import { hasExpired, readExpiry } from "./expiry.js";
import { count, plural, visible } from "./format.js";
import { Conflict, attribute, changedNames, editItem, putNew } from "./item_changes.js";
import { jsonLines, saveFile } from "./item_files.js";
import { TYPE_NAMES, indexesOf, keysOf } from "./schema.js";
import { LeftOut, eachItem, keyInWords } from "./walk.js";
import { newId, sameTable } from "./write.js";

const KEPT_LIMIT = 5; // It holds for single changes, and again for deletions of many items.
const KEY_LIMITS_BYTES = { key: 2048, sort: 1024 };
const PUT_OVERHEAD_BYTES = 4096;
const GONE = "The item has expired or was deleted since your edit, so nothing was undone. This is the item before the edit. Add puts it back.";

// An edit has `before` and `after`, and a deletion has `deleted`. With `many`, it stays until the user ends it.
/** @typedef {{ place: object, text: string, before?: object, after?: object, deleted?: object[], many?: boolean }} Change */
/** @type {Change[]} */
let changes = [];
let redraw = () => {};

/** @returns {boolean} */
export const keepsChanges = () => changes.length > 0;

listen(window, { beforeunload: (event) => changes.some(({ many }) => many) && event.preventDefault() });

/** @param {object} value @returns {number} */
const keyBytes = ({ S, B, N }) => S ? sizeOf(S) : B ? atob(B).length : N ? 1 + Math.ceil(N.replace(/^[-0.]+|\.|0+$/g, "").length / 2) : 0;

// Why an undo could not turn `after` into `item` again, or "". An item that is older than an index may have a value that the
// index's key now forbids.
/** @param {object} described @param {object} item @param {object} [after] @returns {string} */
export function whyIrreversible(described, item, after = {}) {
  const changed = changedNames(item, after);
  for (const { IndexName } of indexesOf(described)) {
    for (const [role, limitBytes] of Object.entries(KEY_LIMITS_BYTES)) {
      const keys = keysOf(described, IndexName).filter((key) => key.role === role && attribute(item, key.name));
      const tooLong = keys.reduce((sum, { name }) => sum + keyBytes(item[name]), 0) > limitBytes;
      const wrong = keys.find(({ name, type }) => changed.includes(name) && (tooLong || !item[name][type]));
      if (!wrong) continue;
      const size = wrong.type === "N" ? "" : ` of 1 to ${count(limitBytes)} bytes`;
      return `The index ${IndexName} takes ${visible(wrong.name)} only as a ${TYPE_NAMES[wrong.type]} value${size}.`;
    }
  }
  return sizeOf(JSON.stringify(item)) > BODY_LIMIT_BYTES - PUT_OVERHEAD_BYTES ? "Its JSON is above the console's limit of 4 MiB." : "";
}

/** @returns {void} */
export function forgetChanges() {
  changes = [];
}

/** @returns {void} */
export function requireRoomForDeletion() {
  if (changes.filter(({ many }) => many).length < KEPT_LIMIT) return;
  throw new Error(`This tab keeps ${KEPT_LIMIT} such deletions for an undo. Dismiss one of them first. The page Tables lists them all.`);
}

/** @param {Change} change @returns {void} */
export function keepChange(change) {
  const old = changes.filter(({ many }) => !many).slice(KEPT_LIMIT - 1);
  changes = [change, ...changes.filter((each) => change.many || !old.includes(each))];
  redraw();
}

// Throws a Conflict if the item is gone.
/** @param {Change} change @returns {Promise<string>} */
async function undoEdit({ place, before, after }) {
  const expiry = await readExpiry(place.TableName);
  if (changedNames(before, after).includes(expiry.name) && hasExpired(expiry, before)) {
    throw new Error(`The earlier ${visible(expiry.name)} has passed, so the undo would make the item expire. Nothing was undone.`);
  }
  await editItem(place, after, before, true).catch((error) => {
    throw error instanceof Conflict && error.current ? new Error("The item has changed again since your edit, so it was left as it is.") : error;
  });
  return "The edit is undone.";
}

// The items that do not return stay in `change`.
/** @param {Change} change @param {Element} status @param {() => boolean} goesOn @returns {Promise<string>} */
async function putBack(change, status, goesOn) {
  const { place, deleted } = change;
  const [back, refused] = [new Set(), new LeftOut((item) => keyInWords(place, item))];
  const expiry = await readExpiry(place.TableName);
  try {
    await eachItem(deleted, goesOn, sameTable(place), refused, async (item) => {
      if (hasExpired(expiry, item)) refused.add(item, `Expired by ${visible(expiry.name)}`);
      else if (await putNew({ ...place, intent: newId() }, item)) back.add(item);
      status.textContent = `Put back ${count(back.size)} of ${plural(deleted.length, "item")}.`;
    });
  } finally {
    change.deleted = deleted.filter((item) => !back.has(item));
    change.text = `Put back ${count(back.size)} of ${plural(deleted.length, "item")}.${refused.inWords("refused")}`;
  }
  if (change.deleted.length > refused.size && goesOn()) {
    change.text += " The keys of the others exist again, so those items were left as they are.";
  }
  return change.text;
}

/** @param {Change} change @returns {void} */
function forget(change) {
  changes = changes.filter((each) => each !== change);
}

/** @param {Change} change @returns {Element | undefined} */
const downloadButton = ({ place, deleted }) =>
  deleted && button("Download them", () => saveFile(`${place.TableName}-deleted.jsonl`, jsonLines(deleted)));

// Lists the deletions of many items in all tables. A table that was deleted since has no page of its own.
/** @returns {Element} */
export function deletionList() {
  const list = el("div.undo", { tabIndex: -1 });
  for (const change of changes.filter(({ many }) => many)) {
    const { TableName: table } = change.place;
    const text = el("span", link("items", { table }, table), `: ${change.text}`);
    const line = el("div.row", text, downloadButton(change), button("Dismiss", () => {
      forget(change);
      line.remove();
      list.focus();
    }));
    list.append(line);
  }
  return list;
}

// Lists the changes of one table. `table.changed` is called after an undo. `offer` shows an item that is gone.
/** @param {object} visit @param {object} table @param {(item: object, why: string) => void} offer @returns {Element} */
export function undoList(visit, table, offer) {
  const list = el("div.undo", { tabIndex: -1 });
  const drop = (change) => {
    forget(change);
    redraw();
  };
  const undo = async (change, status) => {
    if (list.ariaBusy) return;
    list.ariaBusy = "true";
    const undoing = change.deleted ? putBack(change, status, visit.current) : undoEdit(change);
    const outcome = await undoing.then((text) => ({ text }), (error) => ({ error }));
    list.ariaBusy = null;
    if (outcome.text && !change.deleted?.length) drop(change);
    else redraw();
    table.changed();
    if (outcome.error instanceof Conflict && visit.current()) offer(change.before, GONE);
    else if (outcome.error) visit.fail(outcome.error);
    else visit.tell(outcome.text);
  };
  const line = (change) => {
    const status = el("span", { role: "status" }, change.text);
    return el("div.row", status, button("Undo", () => undo(change, status)), downloadButton(change),
      button("Dismiss", () => drop(change)));
  };
  const draw = () => {
    if (list.contains(document.activeElement)) list.focus();
    list.replaceChildren(...changes.filter(({ place }) => place.TableId === table.TableId).map(line));
  };
  if (visit.current()) redraw = draw;
  draw();
  return list;
}
