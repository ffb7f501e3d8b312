// The tests of a search, and their expressions. Names and values go only into placeholders.
import { quoted, visible } from "./format.js";

/** @typedef {{ name: string, is: string, type: string, value: string, end: string }} Filter */

const NUMBER = /^[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d{1,2})?$/;
const ANY_NUMBER = /^[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?$/; // The node judges its size.
const BASE64 = /^([A-Za-z\d+/]{4})*([A-Za-z\d+/]{2}==|[A-Za-z\d+/]{3}=)?$/;
const IN_QUOTES = /^(b64)?"(.*)"$/s;
const NUMBER_DIGITS = 38;
const STEP = /(?:^|\.)(?:"([^"]+)"|([^."[\]]+))|\[(\d{1,9})\]/gy;
const WORDS = new Map([["true", { BOOL: true }], ["false", { BOOL: false }], ["null", { NULL: true }]]);

const compare = (sign) => (path, value) => `${path} ${sign} ${value()}`;
// Each test has its title, and a function that makes its expression.
export const TESTS = new Map([
  ["EQ", ["=", compare("=")]], ["NE", ["≠", compare("<>")]],
  ["LT", ["<", compare("<")]], ["LE", ["≤", compare("<=")]], ["GT", [">", compare(">")]], ["GE", ["≥", compare(">=")]],
  ["BETWEEN", ["between", (path, value, end) => `${path} BETWEEN ${value()} AND ${end()}`]],
  ["BEGINS_WITH", ["begins with", (path, value) => `begins_with(${path}, ${value()})`]],
  ["CONTAINS", ["contains", (path, value) => `contains(${path}, ${value()})`]],
  ["NOT_CONTAINS", ["does not contain", (path, value) => `NOT contains(${path}, ${value()})`]],
  ["EXISTS", ["exists", (path) => `attribute_exists(${path})`]],
  ["MISSING", ["is missing", (path) => `attribute_not_exists(${path})`]],
]);

/** @param {string} is @returns {boolean} */
export const hasValue = (is) => is !== "EXISTS" && is !== "MISSING";
/** @param {object} value @returns {string} */
export const typeOf = (value) => Object.keys(value)[0];
/** @param {string} text @returns {boolean} */
export const isNumber = (text) => NUMBER.test(text) && text.replace(/e.*|\D/gi, "").replace(/^0+|0+$/g, "").length <= NUMBER_DIGITS;

/** @param {Record<string, string>} search @returns {Filter[]} */
export function filtersOf(search) {
  try {
    return JSON.parse(search.filters ?? "[]").map(({ name, is, type = "", value, end = "" }) =>
      ({ name: String(name), is, type, value: String(value), end: String(end) }));
  } catch {
    throw new Error("The filters in this page's address are damaged.");
  }
}

// The steps of a path such as a."b.c"[0]. Any other text is one name.
/** @param {string} text @returns {(string | number)[]} */
export function stepsOf(text) {
  const found = [...text.matchAll(STEP)];
  const isPath = found.map(([step]) => step).join("") === text && /^[^.[]/.test(text);
  return isPath ? found.map(([, inQuotes, bare, index]) => inQuotes ?? bare ?? Number(index)) : [text];
}

/** @param {string} type @param {string} text @returns {object} */
export function typedValue(type, text) {
  if (type === "NULL") return { NULL: true };
  if (type === "N" && !ANY_NUMBER.test(text.trim())) throw new Error(`${quoted(text)} is not a number.`);
  if (type === "B" && !BASE64.test(text.trim())) throw new Error(`${quoted(text)} is not a binary value in base64.`);
  if (type !== "BOOL") return { [type]: type === "S" ? text : text.trim() };
  if (text !== "true" && text !== "false") throw new Error("A boolean is true or false.");
  return { BOOL: text === "true" };
}

/** @param {string} text @returns {string} */
export const withoutQuotes = (text) => text.replace(IN_QUOTES, "$2");

// The values that a text may stand for. Double quotes and b64"..." name a type, as in the grid.
/** @param {string} text @returns {object[]} */
function readingsOf(text) {
  const [, binary, inner] = IN_QUOTES.exec(text) ?? [];
  if (inner !== undefined) return [binary ? { B: inner } : { S: inner }];
  return [isNumber(text.trim()) && { N: text.trim() }, WORDS.get(text.trim()), { S: text }].filter(Boolean);
}

// JavaScript orders texts as the node does, unless they have surrogates. Such bounds are left to the node.
/** @param {Filter} filter @returns {void} */
function requireAscending({ name, type, value, end }) {
  const numbers = ["", "N"].includes(type) && isNumber(value.trim()) && isNumber(end.trim());
  if (numbers ? Number(value) <= Number(end) : type !== "S" || !end || value <= end || /[\ud800-\udfff]/.test(value + end)) return;
  throw new Error(`The bounds of ${visible(name)} are reversed: ${visible(value)} is above ${visible(end)}. Put the lower one first.`);
}

// Without a type, a test of equality has one pair [value, end] for each type that it could mean. An attribute meets the pair of its
// own type. A test of order has only one pair, since numbers and their texts have different orders.
/** @param {Filter} filter @returns {object[][]} */
export function operandsOf(filter) {
  const { is, type, value, end } = filter;
  if (!hasValue(is)) return [[]];
  if (is === "BETWEEN") requireAscending(filter);
  if (type) return [[typedValue(type, value), is === "BETWEEN" && typedValue(type, end)]];
  if (["EQ", "NE", "CONTAINS", "NOT_CONTAINS"].includes(is)) return readingsOf(value).map((each) => [each]);
  const values = readingsOf(value).filter((each) => (is === "BEGINS_WITH" ? ["S", "B"] : ["S", "B", "N"]).includes(typeOf(each)));
  if (is !== "BETWEEN") return [[values[0]]];
  const range = values.map((low) => [low, readingsOf(end).find((high) => typeOf(high) === typeOf(low))]).find(([, high]) => high);
  if (!range || range[0].S > range[1].S) throw new Error('The first value of "between" must be the lower one, and both need the same type.');
  return [range];
}

// Collects the placeholders of a request's expressions.
export class Placeholders {
  names = [];
  values = [];

  /** @param {string} name @returns {string} */
  name(name) {
    return `#n${this.names.includes(name) ? this.names.indexOf(name) : this.names.push(name) - 1}`;
  }

  /** @param {object} value @returns {string} */
  value(value) {
    return `:v${this.values.includes(value) ? this.values.indexOf(value) : this.values.push(value) - 1}`;
  }

  /** @param {string} path @param {Filter} filter @param {object[][]} operands @returns {string} */
  test(path, filter, operands = operandsOf(filter)) {
    if (!TESTS.has(filter.is)) throw new Error("The comparison in this page's address is not known.");
    const parts = operands.map(([value, end]) => TESTS.get(filter.is)[1](path, () => this.value(value), () => this.value(end)));
    return parts.length === 1 ? parts[0] : `(${parts.join(["NE", "NOT_CONTAINS"].includes(filter.is) ? " AND " : " OR ")})`;
  }

  // An item's attribute with the filter's whole name comes before the path.
  /** @param {Filter} filter @returns {string} */
  filter(filter) {
    const [steps, operands] = [stepsOf(filter.name), operandsOf(filter)];
    const path = steps.map((step) => typeof step === "number" ? `[${step}]` : `.${this.name(step)}`).join("").slice(1);
    if (steps.length === 1) return this.test(path, filter, operands);
    const whole = this.name(filter.name);
    return `(attribute_exists(${whole}) AND ${this.test(whole, filter, operands)} OR ` +
      `attribute_not_exists(${whole}) AND ${this.test(path, filter, operands)})`;
  }

  /** @returns {object} */
  parameters() {
    const numbered = (prefix, list) => list.length > 0 ? Object.fromEntries(list.map((each, i) => [prefix + i, each])) : undefined;
    return { ExpressionAttributeNames: numbered("#n", this.names), ExpressionAttributeValues: numbered(":v", this.values) };
  }
}
