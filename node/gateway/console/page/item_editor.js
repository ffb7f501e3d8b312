// The dialog that shows, adds, edits and deletes one item. `table` is { TableName, TableId, keyNames, expiry, described, changed },
// and the last is called after each change.
import { ask, openDialog } from "./dialog.js";
import { button, el, facts, listen, quiet } from "./dom.js";
import { noteOfExpiry } from "./expiry.js";
import { check } from "./fields.js";
import { brief, briefKey, plainItem, typed, visible } from "./format.js";
import { Conflict, addItem, attribute, changedNames, deleteItem, editItem, readItem } from "./item_changes.js";
import { looksTyped, parseItem } from "./parse.js";
import { keepChange, whyIrreversible } from "./undo.js";
import { newId } from "./write.js";

const CHANGES_SHOWN = 8;
const NOTATION = 'JSON, with sets as <<1, 2>> and binary values as b64"AP8=". Numbers keep every digit. Ctrl+Enter saves.';
const NEW_KEY = "The key has changed, so this adds a second item. The original stays until you delete it.";

// The item as text, in either notation.
function itemText() {
  const area = el("textarea", { ariaLabel: "Attributes", rows: 18, spellcheck: false, autofocus: true });
  const withTypes = check("DynamoDB JSON", false);
  let shownWithTypes = false;
  const read = () => parseItem(area.value, shownWithTypes);
  const show = (item) => {
    area.value = shownWithTypes ? typed(item) : plainItem(item);
    area.setSelectionRange(0, 0);
  };
  const readOrPoint = () => {
    try {
      return read();
    } catch (error) {
      area.focus();
      if (error.at !== undefined) area.setSelectionRange(error.at, error.at + 1);
      throw error;
    }
  };
  const convert = () => {
    withTypes.input.checked = shownWithTypes; // A text with an error keeps its notation.
    const item = readOrPoint();
    // No key is a map, so such a text was pasted as DynamoDB JSON.
    const pasted = !shownWithTypes && Object.values(item).every((value) => value.M && looksTyped(value)) && parseItem(area.value, true);
    withTypes.input.checked = shownWithTypes = !shownWithTypes;
    show(pasted || item);
  };
  return { area, withTypes, read, readOrPoint, show, convert };
}

class Editor {
  text = itemText();
  hint = Object.assign(quiet(NOTATION), { role: "status" });
  saveButton = el("button.primary");

  // `original` is the item as it was read; a new item has none.
  constructor(visit, table, original) {
    Object.assign(this, { visit, table: { ...table, intent: newId() }, original });
  }

  open(title, item, warning) {
    this.text.show(item);
    const isLastCopy = !this.original && Boolean(warning); // Of an item that was just deleted.
    openDialog(this.visit, title, (dialog) => this.fill(dialog, title, warning), () => isLastCopy || this.changes(item)?.length !== 0);
  }

  fill(dialog, title, warning) {
    const { form, problem, close, run } = this.dialog = dialog;
    const { area, withTypes, convert } = this.text;
    form.className = "wide";
    listen(form, { submit: () => this.attempt(() => this.save()) });
    listen(area, { input: () => this.relabel() });
    listen(withTypes.input, { change: () => run(convert).then(() => this.relabel()) });
    problem.textContent = warning ?? "";
    form.append(el("div.heading", el("h2", title), withTypes), el("div.fields", area, this.hint), problem,
      el("footer", el("span", this.original && button("Delete", () => this.confirmDeletion(), ".bad")),
        button("Close", close), this.saveButton));
    this.relabel();
  }

  // The attributes in which the text differs from `item`; undefined if the text has an error.
  changes(item) {
    try {
      return changedNames(this.original ?? item, this.text.read());
    } catch {
      return undefined;
    }
  }

  hasNewKey() {
    return Boolean(this.original && this.changes()?.some((name) => this.table.keyNames.includes(name)));
  }

  // Says which change would be stored as something else than its author thinks.
  /** @returns {string | false} */
  mistake() {
    const item = !this.text.withTypes.read() && this.changes({}) && this.text.read();
    const name = item && this.changes({}).find((changed) => attribute(item, changed) && looksTyped(item[changed]));
    return Boolean(name) && `${visible(name)} looks like DynamoDB JSON, but would be a map. Write the plain value, or tick DynamoDB JSON.`;
  }

  // Says what saving would mean, if that is not obvious.
  /** @returns {string | false} */
  consequence() {
    if (!this.changes({})) return false;
    const [item, { expiry, described }] = [this.text.read(), this.table];
    const why = this.original && !this.hasNewKey() && whyIrreversible(described, this.original, item);
    if (why) return `This edit cannot be undone. ${why}`;
    return this.changes({}).includes(expiry.name) && Boolean(attribute(item, expiry.name)) && noteOfExpiry(expiry, item);
  }

  relabel() {
    const newKey = this.hasNewKey();
    this.saveButton.textContent = !this.original ? "Add" : newKey ? "Save as new item" : "Save";
    const warning = [newKey && NEW_KEY, this.mistake(), this.consequence()].filter(Boolean).join(" ");
    if (this.hint.textContent !== (warning || NOTATION)) this.hint.textContent = warning || NOTATION;
    this.hint.classList.toggle("warn", Boolean(warning));
  }

  attempt(action) {
    return this.dialog.run(() => action().catch((error) => {
      if (!(error instanceof Conflict && this.dialog.problem.isConnected)) throw error;
      this.showConflict(error);
    }));
  }

  finish(notice) {
    this.dialog.close();
    this.visit.tell(notice);
    this.table.changed();
  }

  async save(besideOthers = false) {
    const item = this.text.readOrPoint();
    if (this.mistake()) throw new Error(this.mistake());
    if (!this.original || this.hasNewKey()) {
      await addItem(this.table, item);
      return this.finish(this.original ? "Added a new item. The original is unchanged." : "Added the item.");
    }
    if (this.changes().length === 0) return this.finish("There was nothing to save.");
    const { before, after } = await editItem(this.table, this.original, item, besideOthers);
    keepChange({ place: this.table, text: `Edited ${this.keyInWords()}.`, before, after });
    return this.finish("Saved the item.");
  }

  /** @returns {string} */
  keyInWords() {
    return this.table.keyNames.map((name) => briefKey(this.original[name])).join(", ");
  }

  confirmDeletion() {
    const key = facts(this.table.keyNames.map((name) => [visible(name), briefKey(this.original[name])]));
    const why = whyIrreversible(this.table.described, this.original);
    const parts = [key, why && el("p.warn", `An undo cannot put this item back. ${why}`)];
    ask(this.visit, { title: "Delete this item?", action: "Delete item", danger: true }, parts, async () => {
      this.attempt(() => this.delete());
    });
  }

  async delete() {
    const deleted = await deleteItem(this.table, this.original);
    const unseen = changedNames(this.original, deleted);
    keepChange({ place: this.table, text: `Deleted ${this.keyInWords()}.`, deleted: [deleted] });
    this.finish("Deleted the item.");
    if (unseen.length === 0) return;
    newItem(this.visit, this.table, deleted, `Somebody added ${unseen.map(visible).join(", ")} at the very moment of the deletion. ` +
      "This is the whole item that was deleted. Add puts it back.");
  }

  showConflict({ message, current }) {
    const theirs = current ? changedNames(this.original, current) : [];
    const mine = this.changes() ?? [];
    const apart = current && mine.length > 0 && !mine.some((name) => theirs.includes(name));
    const now = (name) => [visible(name), attribute(current, name) ? `is now ${brief(current[name])}` : "was removed"];
    const reopen = (open) => () => {
      open();
      this.dialog.close();
    };
    const choices = current
      ? [apart && button("Save only my changes", () => this.attempt(() => this.save(true))),
        button(mine.length > 0 ? "Discard mine and load it" : "Load it", reopen(() => showItem(this.visit, this.table, current)))]
      : [button("Add it again", () => this.attempt(async () => {
        await addItem(this.table, this.text.readOrPoint());
        this.finish("Added the item.");
      }))];
    this.dialog.problem.append(el("p", `${message} This try changed nothing.`), facts(theirs.slice(0, CHANGES_SHOWN).map(now)),
      theirs.length > CHANGES_SHOWN ? `and ${theirs.length - CHANGES_SHOWN} more` : "", el("div.row", choices));
  }
}

// Keys come first.
const ordered = ({ keyNames }, item) => ({ ...Object.fromEntries(keyNames.map((name) => [name, item[name]])), ...item });
const showItem = (visit, table, item, warning) => new Editor(visit, table, item).open("Item", ordered(table, item), warning);

export const newItem = (visit, table, item, warning) => new Editor(visit, table).open("New item", ordered(table, item), warning);

// `listed` may be old, or only a part from an index, so the item is read again.
export async function openItem(visit, table, listed) {
  let warning;
  const item = await readItem(table, listed).catch((error) => {
    if (error.type !== "NotFreshException") throw error;
    warning = `This item may be old, and cannot be saved now: ${error.message}`;
    return readItem(table, listed, false);
  });
  if (!item) throw new Error("This item no longer exists.");
  if (visit.current() && !document.querySelector("dialog")) showItem(visit, table, item, warning);
}
