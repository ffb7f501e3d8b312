// Finds the parts of a search that probably mean something else than its author thinks.
import { filtersOf, hasValue, operandsOf, stepsOf, typeOf } from "./filters.js";
import { plural, quoted, visible } from "./format.js";
import { attribute } from "./item_changes.js";
import { keysOf } from "./schema.js";
import { keyTestsOf, reader } from "./search.js";

const SAMPLE_ITEMS = 100;
const TYPES = { S: "a string", N: "a number", B: "binary", BOOL: "a boolean", NULL: "null", M: "a map", L: "a list",
  SS: "a set", NS: "a set", BS: "a set" };

/** @param {object} item @param {string} name @returns {object | undefined} */
const valueAt = (item, name) => attribute(item, name) ?? stepsOf(name).reduce((value, step) =>
  typeof step === "number" ? value?.L?.[step] : value?.M && attribute(value.M, step), { M: item });

/** @param {import("./filters.js").Filter} filter @param {object[]} sample @returns {string | false} */
function noteOfFilter(filter, sample) {
  const { name, is } = filter;
  const types = new Set(sample.map((item) => valueAt(item, name)).filter(Boolean).map(typeOf));
  const among = `the first ${plural(sample.length, "item")}`;
  if (types.size === 0) {
    const alike = sample.flatMap(Object.keys).find((known) => known.toLowerCase() === name.trim().toLowerCase());
    return `${quoted(name)} is in none of ${among}.${alike ? ` Did you mean ${quoted(alike)}?` : ""}` +
      (/[<>=!]/.test(name) ? " Choose the comparison under Test." : "") +
      (["NE", "NOT_CONTAINS"].includes(is) ? " An item without it passes this filter." : "");
  }
  if (!hasValue(is)) return false;
  const meant = operandsOf(filter).map(([value]) => typeOf(value));
  const comparable = (type) => types.has(type) || is.endsWith("CONTAINS") && (types.has("L") || types.has(`${type}S`));
  const stored = [...new Set([...types].map((type) => TYPES[type]))].join(" or ");
  return !meant.some(comparable) && `${visible(name)} is ${stored} in ${among}, but ${quoted(filter.value)} is read as ${TYPES[meant[0]]}.`;
}

/** @param {object} described @param {Record<string, string>} search @returns {Promise<string[]>} */
export async function notesOf(described, search) {
  const [keyTests, filters] = [keyTestsOf(described, search), filtersOf(search)];
  // A filter on a local index also sees the attributes that only the table has.
  const whole = described.LocalSecondaryIndexes?.some(({ IndexName }) => IndexName === search.index) ? { Select: "ALL_ATTRIBUTES" } : {};
  const sample = filters.length > 0 ? (await reader(described, { ...search, filters: "[]" }, whole)(undefined, SAMPLE_ITEMS)).items : [];
  const sorted = keyTests.some(({ role }) => role === "sort");
  const isText = ({ is, type }) => hasValue(is) && (!type || type === "S");
  return [
    search.reverse && keyTests.length === 0 && "The order applies only with a partition key.",
    (search.is ?? "EQ") !== "EQ" && !sorted && keysOf(described, search.index).length > 1 &&
      "The sort key has no value, so its comparison does not apply.",
    ...[...keyTests, ...filters].filter((test) => isText(test) && test.value !== test.value.trim())
      .map(({ value }) => `The blanks around ${quoted(value)} are part of the value.`),
    ...[...keyTests, ...filters].filter((test) => isText(test) && (test.type ? /^(["']).*\1$/ : /^'.*'$/).test(test.value))
      .map(({ value }) => `The quotes of ${visible(value)} are part of the value.`),
    ...filters.filter((filter) => isText(filter) && !filter.value).map(({ name }) => `${visible(name)} is compared with the empty string.`),
    ...sample.length > 0 ? filters.map((filter) => noteOfFilter(filter, sample)) : [],
  ].filter(Boolean);
}
