// The dialog that adds the items of a file. It never replaces an item.
import { ask } from "./dialog.js";
import { el, listen, quiet } from "./dom.js";
import { hasExpired } from "./expiry.js";
import { choice, row } from "./fields.js";
import { isNumber, typedValue } from "./filters.js";
import { bytes, count, plural, quoted, visible } from "./format.js";
import { attribute, putNew } from "./item_changes.js";
import { columnOf, isHeadingOf, isNested, itemsOfJsonLines, looksLikeValue, rowsOfCsv } from "./item_files.js";
import { looksTyped, parseValue } from "./parse.js";
import { TYPE_NAMES } from "./schema.js";
import { LeftOut, eachItem } from "./walk.js";
import { newId, sameTable } from "./write.js";

const FILE_LIMIT_BYTES = 64 << 20;
const COLUMN_TYPES = Object.entries({ ...TYPE_NAMES, BOOL: "boolean", JSON: "JSON", ANY: "JSON or string" });
const EXACT_NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?$/; // 007 and +49 would lose a character as numbers.
const TOTAL = /^\W*(grand )?(totals?|sums?|summe|gesamt(summe|ergebnis)?|total(e|es)|totaal|somme|suma)(\W|$)/i;
const TOTAL_SLACK = 0.02; // The terms may be rounded.
const TOTAL_CHOICES = [["", "Choose"], ["skip", "Leave it out"], ["keep", "It is an item"]];

/** @typedef {{ parts: Element[], items: () => [object, string][] }} Loaded */

/** @param {string[]} cells @returns {string} */
const guessType = (cells) => cells.length === 0 ? "S" : cells.every((cell) => EXACT_NUMBER.test(cell) && isNumber(cell)) ? "N"
  : cells.every((cell) => cell === "true" || cell === "false") ? "BOOL" : cells.every(isNested) ? "JSON" : "S";

// With `escaped`, the heading has a type.
/** @param {string} type @param {string} cell @param {boolean} escaped @returns {object} */
function valueOfCell(type, cell, escaped) {
  const inQuote = escaped && cell.startsWith("'");
  const text = inQuote ? cell.slice(1) : cell;
  if (type === "ANY") return !inQuote && looksLikeValue(text) ? parseValue(text) : { S: text };
  if (type === "N" && !isNumber(text.trim())) throw new Error(`${quoted(text)} is not a number.`);
  if (type !== "JSON") return typedValue(type, text);
  if (!escaped && looksTyped(parseValue(text))) throw new Error("The cell has DynamoDB JSON. Use fastpath import.");
  return parseValue(text);
}

// Whether the last row is labelled as a total, and has the sum of a column.
/** @param {(string | undefined)[][]} rows @returns {boolean} */
function endsWithTotals(rows) {
  const amountOf = (cell) => parseFloat(cell?.replace(/[$€£,\s]/g, ""));
  const isSum = (cell, place) => {
    const sum = rows.slice(0, -1).reduce((before, cells) => before + (amountOf(cells[place]) || 0), 0);
    return Math.abs(sum - amountOf(cell)) <= TOTAL_SLACK * Math.abs(sum) + 1e-9;
  };
  return rows.length > 1 && rows.at(-1).some((cell) => TOTAL.test(cell ?? "")) && rows.at(-1).some(isSum);
}

/** @param {string} text @param {object} table @returns {Loaded} */
function loadCsv(text, { keyNames, described }) {
  const [headings = [], ...rows] = rowsOfCsv(text);
  const columns = headings.map((heading) => columnOf(heading, keyNames));
  if (new Set(columns.map(({ name }) => name)).size < columns.length) throw new Error("Each column needs a name of its own.");
  const repeated = rows.findIndex((cells) => cells.every((cell, place) => cell && isHeadingOf(cell, columns[place].name)));
  if (repeated >= 0) throw new Error(`Row ${repeated + 2} of the file repeats the names of the columns. Remove it, or use fastpath import.`);
  const types = columns.map(({ name, type }, place) => choice(`Type of ${visible(name)}`, COLUMN_TYPES,
    type ?? described.AttributeDefinitions.find((key) => key.AttributeName === name)?.AttributeType ??
      guessType(rows.map((cells) => cells[place]).filter(Boolean))));
  const totals = endsWithTotals(rows) && choice("The row of totals", TOTAL_CHOICES);
  const entryOf = (cell, place, number) => {
    const [{ name, type: told }, type] = [columns[place], types[place].read()];
    if (cell === undefined || !cell && type !== "S") return [];
    try {
      return [[name, valueOfCell(type, cell, Boolean(told))]];
    } catch (error) {
      throw new Error(`Row ${number + 2} of the file, under ${quoted(name)}: ${error.message}`);
    }
  };
  const items = () => {
    if (totals && !totals.read()) throw new Error(`Row ${rows.length + 1} seems only to total the others. Choose whether it is an item.`);
    return rows.slice(0, totals && totals.read() === "skip" ? -1 : undefined)
      .map((cells, number) => [Object.fromEntries(cells.flatMap((cell, place) => entryOf(cell, place, number))), `row ${number + 2}`]);
  };
  return { parts: [row(types, totals)], items };
}

/** @param {File} file @param {object} table @returns {Promise<Loaded>} */
async function load(file, table) {
  if (file.size > FILE_LIMIT_BYTES) throw new Error(`The file is larger than ${bytes(FILE_LIMIT_BYTES)}. Use fastpath import.`);
  const text = await file.arrayBuffer().then((content) => new TextDecoder("utf-8", { fatal: true }).decode(content)).catch(() => {
    throw new Error("The file cannot be read as UTF-8. Use fastpath import.");
  });
  if (/^\s*\[\s*[{\]]/.test(text)) {
    throw new Error("The file is a JSON array. Upload takes one item of DynamoDB JSON on each line. For an array, use fastpath import.");
  }
  if (!/^\s*\{/.test(text)) return loadCsv(text, table);
  const items = itemsOfJsonLines(text);
  return { parts: [], items: () => items };
}

/** @param {object} visit @param {object} table @returns {void} */
export function upload(visit, table) {
  const input = el("input", { type: "file", required: true });
  const [columns, progress] = [el("div"), el("strong", { role: "status" })];
  let loading;
  listen(input, {
    async change() {
      const mine = loading = input.files[0] && load(input.files[0], table);
      const parts = await mine?.then((loaded) => loaded.parts, (error) => [el("p.bad", error.message)]);
      if (mine === loading) columns.replaceChildren(...parts ?? []);
    },
  });
  const help = quiet("CSV with commas and a row of names, or lines of DynamoDB JSON. Items whose key exists are left as they are.");
  const fields = [el("label", "File", input), help, columns, progress];
  ask(visit, { title: "Upload items", action: "Add items", wide: true }, fields, async () => {
    const places = new Map((await loading).items());
    const [items, refused] = [[...places.keys()], new LeftOut((item) => places.get(item))];
    const lacking = table.keyNames.find((name) => items.some((item) => !attribute(item, name)));
    if (lacking) throw new Error(`Not every item of the file has the key ${quoted(lacking)}. Nothing was added.`);
    let [added, left] = [0, 0];
    const result = () => `Added ${count(added)} of ${plural(items.length, "item")}.${left ? ` The keys of ${count(left)} existed.` : ""}`;
    try {
      await eachItem(items, () => progress.isConnected, sameTable(table), refused, async (item) => {
        if (hasExpired(table.expiry, item)) refused.add(item, `Expired by ${visible(table.expiry.name)}`);
        else if (await putNew({ ...table, intent: newId() }, item)) added++;
        else left++;
        progress.textContent = result();
      });
      if (refused.size > 0) throw new Error(result() + refused.inWords("refused"));
      visit.tell(result());
    } finally {
      table.changed();
    }
  });
}
