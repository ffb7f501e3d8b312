// Turns a search, as the page's address has it, into a Scan or a Query.
import { call } from "./api.js";
import { Placeholders, TESTS, filtersOf, hasValue, stepsOf, withoutQuotes } from "./filters.js";
import { visible } from "./format.js";
import { TYPE_NAMES, keysOf } from "./schema.js";

/** @typedef {(start: any, limit?: number) => Promise<{ items: object[], found?: number, examined?: number, next: any }>} Reader */

export const KEY_TESTS = ["EQ", "BEGINS_WITH", "LT", "LE", "GT", "GE", "BETWEEN"];

/** @param {import("./filters.js").Filter} filter @param {{ name: string }} key @returns {boolean} */
const isOnKey = (filter, { name }) => filter.name === name || stepsOf(filter.name).join("\0") === name;

// No filter of a Query may test its keys. So this moves filters on the sort key into the key's empty fields.
/** @param {object} described @param {Record<string, string>} search @returns {Record<string, string>} */
export function withKeyConditions(described, search) {
  const keys = keysOf(described, search.index);
  const key = keys.find(({ field }) => !search[field]);
  if (key?.role !== "sort" || search.sort && (search.is ?? "EQ") !== "EQ") return search;
  const filters = filtersOf(search);
  const moved = filters.find((filter) => isOnKey(filter, key) && KEY_TESTS.includes(filter.is) && filter.value &&
    ["", key.type].includes(filter.type));
  if (!moved) return search;
  const [value, end] = [moved.value, moved.end].map((text) => moved.type ? text : withoutQuotes(text));
  const rest = JSON.stringify(filters.filter((filter) => filter !== moved));
  return withKeyConditions(described, { ...search, [key.field]: value, is: moved.is, end, filters: rest });
}

/** @param {object} described @param {Record<string, string>} search @returns {void} */
function requireNoKeyFilter(described, search) {
  const key = keysOf(described, search.index).find((each) => filtersOf(search).some((filter) => isOnKey(filter, each)));
  if (!key) return;
  throw new Error(`With a partition key, ${visible(key.name)} takes only the one test of its own field, with a ${TYPE_NAMES[key.type]} value. ` +
    "For other tests, clear the keys' fields and use only filters.");
}

/** @param {object} described @param {Record<string, string>} search @returns {import("./filters.js").Filter[]} */
export function keyTestsOf(described, search) {
  const given = keysOf(described, search.index).filter((key) => search[key.field]);
  if (given[0]?.role === "sort") throw new Error("A search by sort key needs a partition key, too. A filter works without one.");
  // The chosen comparison is for the last sort attribute that has a value.
  return given.map((key) => ({
    ...key, value: search[key.field], end: search.end ?? "", is: key === given.at(-1) && key.role === "sort" ? search.is ?? "EQ" : "EQ",
  }));
}

// Empty if the search has no test.
/** @param {object} described @param {Record<string, string>} search @returns {string} */
export const searchInWords = (described, search) => [...keyTestsOf(described, search), ...filtersOf(search)]
  .map(({ name, is, type, value, end }) => visible([name, TESTS.get(is)?.[0], hasValue(is) && (type === "NULL" ? "null" : value || '""'),
    is === "BETWEEN" && `and ${end}`].filter(Boolean).join(" "))).join(", and ");

// The filter of a global index takes any attribute that the index does not hold for missing.
/** @param {object} described @param {Record<string, string>} search @returns {void} */
function requireIndexed(described, search) {
  const { Projection } = described.GlobalSecondaryIndexes?.find(({ IndexName }) => IndexName === search.index) ?? {};
  if (!Projection || Projection.ProjectionType === "ALL") return;
  const held = [...keysOf(described), ...keysOf(described, search.index)].map(({ name }) => name).concat(Projection.NonKeyAttributes ?? []);
  const other = filtersOf(search).find(({ name }) => !held.includes(name) && !held.includes(stepsOf(name)[0]));
  if (!other) return;
  throw new Error(`The index ${search.index} does not hold ${visible(other.name)}, so a filter cannot test it. Search without the index.`);
}

// `more` has further parameters of the calls.
/** @param {object} described @param {Record<string, string>} search @param {object} more @returns {Reader} */
export const reader = (described, search, more = {}) => async (ExclusiveStartKey, Limit) => {
  requireIndexed(described, search);
  const placeholders = new Placeholders();
  const KeyConditionExpression = keyTestsOf(described, search).map((test) => placeholders.test(placeholders.name(test.name), test))
    .join(" AND ");
  if (KeyConditionExpression) requireNoKeyFilter(described, search);
  const FilterExpression = filtersOf(search).map((filter) => placeholders.filter(filter)).join(" AND ") || undefined;
  const source = { TableName: described.TableName, IndexName: search.index || undefined };
  const common = { ...source, Limit, ExclusiveStartKey, FilterExpression, ...placeholders.parameters(), ...more };
  const answer = await (KeyConditionExpression ? call("Query", { ...common, KeyConditionExpression, ScanIndexForward: !search.reverse })
    : call("Scan", common));
  return { items: answer.Items ?? [], found: answer.Count, examined: answer.ScannedCount, next: answer.LastEvaluatedKey };
};
