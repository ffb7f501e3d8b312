// The dialog that adds the items of a file. It never replaces an item.
import { ask } from "./dialog.js";
import { el, listen, quiet } from "./dom.js";
import { choice, row } from "./fields.js";
import { isNumber, typedValue } from "./filters.js";
import { bytes, count, plural, quoted, visible } from "./format.js";
import { attribute, putNew } from "./item_changes.js";
import { isNested, itemsOfJsonLines, rowsOfCsv } from "./item_files.js";
import { parseValue } from "./parse.js";
import { TYPE_NAMES } from "./schema.js";
import { eachItem } from "./walk.js";
import { sameTable } from "./write.js";

const FILE_LIMIT_BYTES = 64 << 20;
const COLUMN_TYPES = Object.entries({ ...TYPE_NAMES, BOOL: "boolean", JSON: "JSON" });
const EXACT_NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?$/; // 007 and +49 would lose a character as numbers.

/** @typedef {{ parts: Element[], items: () => object[] }} Loaded */

/** @param {string[]} cells @returns {string} */
const guessType = (cells) => cells.length === 0 ? "S" : cells.every((cell) => EXACT_NUMBER.test(cell) && isNumber(cell)) ? "N"
  : cells.every((cell) => cell === "true" || cell === "false") ? "BOOL" : cells.every(isNested) ? "JSON" : "S";

/** @param {string} type @param {string} cell @returns {object} */
function valueOfCell(type, cell) {
  if (type === "N" && !isNumber(cell.trim())) throw new Error(`${quoted(cell)} is not a number.`);
  return type === "JSON" ? parseValue(cell) : typedValue(type, cell);
}

/** @param {string} text @param {object} described @returns {Loaded} */
function loadCsv(text, { AttributeDefinitions: keys }) {
  const [names = [], ...rows] = rowsOfCsv(text);
  const types = names.map((name, place) => choice(`Type of ${visible(name)}`, COLUMN_TYPES,
    keys.find((key) => key.AttributeName === name)?.AttributeType ?? guessType(rows.map((cells) => cells[place]).filter(Boolean))));
  const entryOf = (cell, place, number) => {
    const type = types[place].read();
    if (cell === undefined || !cell && type !== "S") return [];
    try {
      return [[names[place], valueOfCell(type, cell)]];
    } catch (error) {
      throw new Error(`Row ${number + 2} of the file, under ${quoted(names[place])}: ${error.message}`);
    }
  };
  return {
    parts: [row(types)],
    items: () => rows.map((cells, number) => Object.fromEntries(cells.flatMap((cell, place) => entryOf(cell, place, number)))),
  };
}

/** @param {File} file @param {object} described @returns {Promise<Loaded>} */
async function load(file, described) {
  if (file.size > FILE_LIMIT_BYTES) throw new Error(`The file is larger than ${bytes(FILE_LIMIT_BYTES)}. Use fastpath import.`);
  const text = await file.arrayBuffer().then((content) => new TextDecoder("utf-8", { fatal: true }).decode(content)).catch(() => {
    throw new Error("The file cannot be read as UTF-8. Use fastpath import.");
  });
  if (!/^\s*\{/.test(text)) return loadCsv(text, described);
  const items = itemsOfJsonLines(text);
  return { parts: [], items: () => items };
}

/** @param {object} visit @param {object} table @param {object} described @returns {void} */
export function upload(visit, table, described) {
  const input = el("input", { type: "file", required: true });
  const [columns, progress] = [el("div"), el("strong", { role: "status" })];
  let loading;
  listen(input, {
    async change() {
      const mine = loading = input.files[0] && load(input.files[0], described);
      const parts = await mine?.then((loaded) => loaded.parts, (error) => [el("p.bad", error.message)]);
      if (mine === loading) columns.replaceChildren(...parts ?? []);
    },
  });
  const help = quiet("CSV with commas and a row of names, or lines of DynamoDB JSON. Items whose key exists are left as they are.");
  const fields = [el("label", "File", input), help, columns, progress];
  ask(visit, { title: "Upload items", action: "Add items", wide: true }, fields, async () => {
    const items = (await loading).items();
    const lacking = table.keyNames.find((name) => items.some((item) => !attribute(item, name)));
    if (lacking) throw new Error(`Not every item of the file has the key ${quoted(lacking)}. Nothing was added.`);
    let [added, left] = [0, 0];
    const result = () => `Added ${count(added)} of ${plural(items.length, "item")}.${left ? ` The keys of ${count(left)} existed.` : ""}`;
    try {
      await eachItem(items, () => progress.isConnected, sameTable(table), async (item) => {
        if (await putNew(table, item)) added++;
        else left++;
        progress.textContent = result();
      });
      visit.tell(result());
    } finally {
      table.changed();
    }
  });
}
