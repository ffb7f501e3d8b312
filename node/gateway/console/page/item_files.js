// Items as files: lines of DynamoDB JSON, which lose nothing, and CSV.
import { el } from "./dom.js";
import { isNumber } from "./filters.js";
import { plain } from "./format.js";
import { attribute } from "./item_changes.js";
import { parseItem, parseValue } from "./parse.js";

const FORMULA = /^\s*[=+\-@]|^[\t\r]/; // A spreadsheet would run such a text.
const URL_LASTS_MS = 60000;
const CELL = /(?:"([^"]*(?:""[^"]*)*)"|([^",\r\n][^,\r\n]*)?)(,|\r\n|\n|\r|$)/y;

/** @param {object[]} items @returns {string[]} */
export const jsonLines = (items) => items.map((item) => `${JSON.stringify(item)}\n`);

/** @param {string} text @returns {string} */
const csvCell = (text) => /[",\r\n]|^\s|\s$|^$/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;

// Whether a cell is a map, list or set, as a download writes them.
/** @param {string} cell @returns {boolean} */
export function isNested(cell) {
  try {
    return /^([{[]|<<)/.test(cell) && Boolean(parseValue(cell));
  } catch {
    return false;
  }
}

/** @param {string} text @returns {boolean} */
const looksLikeOtherType = (text) => isNumber(text) || text === "true" || text === "false" || isNested(text);

// Also returns the columns that cannot be read back as they were.
/** @param {object[]} items @param {string[]} keyNames @returns {{ lines: string[], lossy: string[] }} */
export function csvLines(items, keyNames) {
  const others = new Set();
  for (const item of items) Object.keys(item).forEach((name) => others.add(name));
  const [names, lossy] = [[...new Set([...keyNames, ...[...others].sort()])], new Set()];
  const asText = (text) => csvCell(FORMULA.test(text) ? `'${text}` : text);
  const cell = (value, name) => {
    if (!value) return "";
    if (value.N) return value.N;
    if (value.S === undefined || FORMULA.test(value.S) || looksLikeOtherType(value.S) && !keyNames.includes(name)) lossy.add(name);
    return asText(value.S ?? value.B ?? plain(value).replace(/\n */g, ""));
  };
  const rows = [names.map(asText), ...items.map((item) => names.map((name) => cell(attribute(item, name), name)))];
  return { lines: rows.map((cells) => `${cells.join()}\r\n`), lossy: [...lossy] };
}

/** @param {string} name @param {string[]} lines @returns {void} */
export function saveFile(name, lines) {
  const href = URL.createObjectURL(new Blob(lines, { type: "application/octet-stream" }));
  el("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), URL_LASTS_MS);
}

/** @param {string} text @returns {object[]} */
export const itemsOfJsonLines = (text) => text.split("\n").flatMap((line, place) => {
  try {
    return line.trim() ? [parseItem(line, true)] : [];
  } catch (error) {
    throw new Error(`Line ${place + 1} of the file: ${error.message.replace(/^Line 1, /, "")}`);
  }
});

// The first row has the names. An empty cell is undefined, unless it has quotes.
/** @param {string} text @returns {(string | undefined)[][]} */
export function rowsOfCsv(text) {
  const rows = [];
  let cells = [];
  for (CELL.lastIndex = 0; CELL.lastIndex < text.length || cells.length > 0;) {
    const [, inQuotes, bare, end] = CELL.exec(text) ?? [];
    if (end === undefined) throw new Error(`Row ${rows.length + 1} of the file has a quote that is not closed, or text after one.`);
    cells.push(inQuotes?.replaceAll('""', '"') ?? bare);
    if (end === ",") continue;
    if (cells.length > 1 || cells[0] !== undefined) rows.push(cells);
    cells = [];
  }
  const odd = rows.findIndex((row) => row.length !== rows[0].length);
  if (odd >= 0) throw new Error(`Row ${odd + 1} of the file has ${rows[odd].length} cells, but the first has ${rows[0].length}.`);
  if (rows[0]?.some((name, place) => !name || rows[0].indexOf(name) !== place)) throw new Error("Each column needs a name of its own.");
  return rows;
}
