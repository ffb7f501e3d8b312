// Keeps the tab's last changes of items in memory, and takes them back. An undo never overwrites a later change.
import { button, el, listen } from "./dom.js";
import { count, plural } from "./format.js";
import { Conflict, editItem, putNew } from "./item_changes.js";
import { jsonLines, saveFile } from "./item_files.js";
import { eachItem } from "./walk.js";
import { sameTable } from "./write.js";

const KEPT_LIMIT = 5; // It holds for single changes, and again for deletions of many items.

// An edit has `before` and `after`, and a deletion has `deleted`. With `many`, it stays until the user ends it.
/** @typedef {{ place: object, text: string, before?: object, after?: object, deleted?: object[], many?: boolean }} Change */
/** @type {Change[]} */
let changes = [];
let redraw = () => {};

listen(window, { beforeunload: (event) => changes.some(({ many }) => many) && event.preventDefault() });

/** @returns {void} */
export function forgetChanges() {
  changes = [];
}

/** @returns {void} */
export function requireRoomForDeletion() {
  if (changes.filter(({ many }) => many).length < KEPT_LIMIT) return;
  throw new Error(`This tab keeps ${KEPT_LIMIT} such deletions for an undo. Dismiss one of them first.`);
}

/** @param {Change} change @returns {void} */
export function keepChange(change) {
  const old = changes.filter(({ many }) => !many).slice(KEPT_LIMIT - 1);
  changes = [change, ...changes.filter((each) => change.many || !old.includes(each))];
  redraw();
}

/** @param {Change} change @param {Element} status @param {() => boolean} goesOn @returns {Promise<string>} */
async function takeBack(change, status, goesOn) {
  const { place, before, after, deleted } = change;
  if (!deleted) {
    await sameTable(place)();
    await editItem(place, after, before, true).catch((error) => {
      throw error instanceof Conflict ? new Error("The item has changed again since your edit, so it was left as it is.") : error;
    });
    return "The edit is undone.";
  }
  const back = new Set();
  try {
    await eachItem(deleted, goesOn, sameTable(place), async (item) => {
      if (await putNew(place, item)) back.add(item);
      status.textContent = `Put back ${count(back.size)} of ${plural(deleted.length, "item")}.`;
    });
  } finally {
    change.deleted = deleted.filter((item) => !back.has(item));
    change.text = `Put back ${count(back.size)} of ${plural(deleted.length, "item")}.`;
  }
  if (change.deleted.length > 0 && goesOn()) change.text += " The keys of the others exist again, so those items were left as they are.";
  return change.text;
}

// Lists the changes of one table. `table.changed` is called after an undo.
/** @param {object} visit @param {object} table @returns {Element} */
export function undoList(visit, table) {
  const list = el("div.undo", { tabIndex: -1 });
  const drop = (change) => {
    changes = changes.filter((each) => each !== change);
    redraw();
  };
  const undo = async (change, status) => {
    if (list.ariaBusy) return;
    list.ariaBusy = "true";
    const outcome = await takeBack(change, status, visit.current).then((text) => ({ text }), (error) => ({ error }));
    list.ariaBusy = null;
    if (outcome.text && !change.deleted?.length) drop(change);
    else redraw();
    table.changed();
    if (outcome.error) visit.fail(outcome.error);
    else visit.tell(outcome.text);
  };
  const line = (change) => {
    const status = el("span", { role: "status" }, change.text);
    return el("div.row", status, button("Undo", () => undo(change, status)),
      change.deleted && button("Download them", () => saveFile(`${table.TableName}-deleted.jsonl`, jsonLines(change.deleted))),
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
