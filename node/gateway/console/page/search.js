// Turns a search, as the page's address has it, into a Scan or a Query.
import { call } from "./api.js";
import { Placeholders, TESTS, filtersOf, hasValue } from "./filters.js";
import { visible } from "./format.js";
import { keysOf } from "./schema.js";

/** @typedef {(start: any, limit?: number) => Promise<{ items: object[], found?: number, examined?: number, next: any }>} Reader */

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

// `more` has further parameters of the calls.
/** @param {object} described @param {Record<string, string>} search @param {object} more @returns {Reader} */
export const reader = (described, search, more = {}) => async (ExclusiveStartKey, Limit) => {
  const placeholders = new Placeholders();
  const KeyConditionExpression = keyTestsOf(described, search).map((test) => placeholders.test(placeholders.name(test.name), test))
    .join(" AND ");
  const FilterExpression = filtersOf(search).map((filter) => placeholders.filter(filter)).join(" AND ") || undefined;
  const source = { TableName: described.TableName, IndexName: search.index || undefined };
  const common = { ...source, Limit, ExclusiveStartKey, FilterExpression, ...placeholders.parameters(), ...more };
  const answer = await (KeyConditionExpression ? call("Query", { ...common, KeyConditionExpression, ScanIndexForward: !search.reverse })
    : call("Scan", common));
  return { items: answer.Items ?? [], found: answer.Count, examined: answer.ScannedCount, next: answer.LastEvaluatedKey };
};
