// Items as files: lines of DynamoDB JSON, and CSV in the notation of client/common/formats/csv_column.h. Neither loses anything.
import { el } from "./dom.js";
import { typeOf } from "./filters.js";
import { hasMarkName, quoted, visible } from "./format.js";
import { attribute } from "./item_changes.js";
import { parseItem, parseValue } from "./parse.js";

const BLANKS = /^[ \t\r\n\u00a0\u200b\ufeff]+|[ \t\r\n\u00a0\u200b\ufeff]+$/g;
// A spreadsheet would run the first two as formulas.
const NEEDS_APOSTROPHE = /^[\s\u200b]*[=+\-@\uff1d\uff0b\uff0d\uff20]|^[\t\r']|^\s*$/;
// The command line's import would leave out such a row.
const LIKE_A_RULE_OR_COUNT = /^([-+:]*--[-+:]*|\(\d+ rows?( affected)?\)|\d+ rows? in set.*)$/s;
// It would refuse a row with such a key, unless the heading has a type.
const LIKE_A_FOOTER = /^(generated |exported |printed |downloaded |created on|report |copyright |source: |sep=$|all$)|total|\bsums?\b/i;
const BRACKETED_HEADING = /^(.+) \((S|N|B|BOOL|NULL|M|L|SS|NS|BS)\)$/s;
const LIKE_A_VALUE = /^([{["]|<<|b64")|^(null|[Tt][Rr][Uu][Ee]|[Ff][Aa][Ll][Ss][Ee]|[+-]?[\d.,]+([eE][+-]?\d+)?)$/;
const TYPED_HEADING = /^'?(.+):(S|N|B|BOOL|JSON|ANY)$/s;
const TYPED_FORMS = { S: ["S", "N", "B"], BOOL: ["BOOL", "NULL"], L: ["L", "SS", "NS", "BS"], M: ["M"] };
const URL_LASTS_MS = 60000;
const CELL = /(?:"([^"]*(?:""[^"]*)*)"|([^",\r\n][^,\r\n]*)?)(,|\r\n|\n|\r|$)/y;

/** @param {object[]} items @returns {string[]} */
export const jsonLines = (items) => items.map((item) => `${JSON.stringify(item)}\n`);

/** @param {string} text @returns {string} */
const csvCell = (text) => /[",;\t\r\n]|^\s|\s$/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;

// Whether a map could be taken for DynamoDB JSON. It does not look at the content.
/** @param {object} map @returns {boolean} */
function hasTypedForm(map) {
  const [[name, value] = [], ...more] = Object.entries(map);
  return more.length === 0 && Boolean(value) && Boolean(TYPED_FORMS[typeOf(value)]?.includes(name));
}

// JSON with the marks of partition/model/json_marks.h.
/** @param {object} value @returns {string} */
function markedJson(value) {
  const [[type, content]] = Object.entries(value);
  if (type === "S") return quoted(content);
  if (type === "N" || type === "BOOL") return String(content);
  if (type === "NULL") return "null";
  if (type === "L") return `[${content.map(markedJson)}]`;
  if (type !== "M") return `{"fastpath:${type}":${visible(JSON.stringify(content))}}`;
  const map = `{${Object.entries(content).map(([name, part]) => `${quoted(name)}:${markedJson(part)}`)}}`;
  return hasMarkName(content) || hasTypedForm(content) ? `{"fastpath:M":${map}}` : map;
}

// Whether a cell is a map, list or set, as a download writes them.
/** @param {string} cell @returns {boolean} */
export function isNested(cell) {
  try {
    return /^([{[]|<<)/.test(cell) && Boolean(parseValue(cell));
  } catch {
    return false;
  }
}

/** @param {string} cell @returns {boolean} */
export const looksLikeValue = (cell) => LIKE_A_VALUE.test(cell.replace(BLANKS, ""));

// `type` is undefined if the heading has none.
/** @param {string} heading @param {string[]} keyNames @returns {{ name: string, type?: string }} */
export function columnOf(heading, keyNames) {
  const [, name = heading, type] = !keyNames.includes(heading) && TYPED_HEADING.exec(heading) || [];
  return { name, type };
}

/** @param {string} cell @param {string} name @returns {boolean} */
export function isHeadingOf(cell, name) {
  const text = cell.replace(BLANKS, "").replace(/^"(.*)"$/s, "$1");
  return text === name || [TYPED_HEADING, BRACKETED_HEADING].some((form) => form.exec(text)?.[1] === name);
}

// The heading has a type only if a reader would otherwise guess wrongly. That reader's table may have other keys.
/** @param {string} name @param {object[]} values @param {object} table @returns {{ heading: string, cell: (value: object) => string }} */
function csvColumn(name, values, { expiry, described, keyNames }) {
  const expected = name === expiry.name ? "N" : described.AttributeDefinitions.find((key) => key.AttributeName === name)?.AttributeType;
  const types = new Set(values.map(typeOf).map((each) => ["S", "N", "B", "BOOL"].includes(each) ? each : "JSON"));
  const type = types.size <= 1 ? [...types][0] ?? expected : types.has("S") ? "ANY" : "JSON";
  const textOf = (value) => type === "B" ? value.B : value.S;
  const escapes = (text) => text !== undefined && (NEEDS_APOSTROPHE.test(text) || isHeadingOf(text, name) ||
    LIKE_A_RULE_OR_COUNT.test(text.replace(BLANKS, "")) || type === "ANY" && looksLikeValue(text));
  const guessable = (expected ?? type) === type &&
    (type === "S" ? !values.some(({ S }) => looksLikeValue(S) || name === keyNames[0] && LIKE_A_FOOTER.test(S)) : ["N", "BOOL"].includes(type));
  const oddName = NEEDS_APOSTROPHE.test(name) || /^[\s\u200b{[]|[\s\u200b]$/.test(name);
  const bare = guessable && !oddName && !TYPED_HEADING.test(name) && !values.map(textOf).some(escapes);
  const cell = (value) => escapes(textOf(value)) ? `'${textOf(value)}` : textOf(value) ?? markedJson(value);
  return { heading: bare ? name : `${oddName ? "'" : ""}${name}:${type}`, cell };
}

/** @param {object[]} items @param {object} table @returns {string[]} */
export function csvLines(items, table) {
  const others = new Set();
  for (const item of items) Object.keys(item).forEach((name) => others.add(name));
  const names = [...new Set([...table.keyNames, ...[...others].sort()])];
  const columns = names.map((name) => csvColumn(name, items.map((item) => attribute(item, name)).filter(Boolean), table));
  const cells = (item) => names.map((name, place) => attribute(item, name) ? columns[place].cell(item[name]) : "");
  return [columns.map(({ heading }) => heading), ...items.map(cells)].map((row) => `${row.map(csvCell).join()}\r\n`);
}

/** @param {string} name @param {string[]} lines @returns {void} */
export function saveFile(name, lines) {
  const href = URL.createObjectURL(new Blob(lines, { type: "application/octet-stream" }));
  el("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), URL_LASTS_MS);
}

// Each item with its place in the file.
/** @param {string} text @returns {[object, string][]} */
export const itemsOfJsonLines = (text) => text.split("\n").flatMap((line, place) => {
  try {
    return line.trim() ? [[parseItem(line, true), `line ${place + 1}`]] : [];
  } catch (error) {
    throw new Error(`Line ${place + 1} of the file: ${error.message.replace(/^Line 1, /, "")} For other JSON, use fastpath import.`);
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
