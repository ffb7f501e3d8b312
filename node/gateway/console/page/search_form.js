// The form above a table's items: index, keys and filters.
import { el, listen } from "./dom.js";
import { choice, fieldList, row, showWhile, textField } from "./fields.js";
import { TESTS, filtersOf, hasValue } from "./filters.js";
import { visible } from "./format.js";
import { TYPE_NAMES, indexesOf, keysOf } from "./schema.js";
import { KEY_TESTS, withKeyConditions } from "./search.js";

const FILTER_TYPES = Object.entries({ "": "as stored", ...TYPE_NAMES, BOOL: "boolean", NULL: "null" });

const testOptions = (names) => names.map((is) => [is, TESTS.get(is)[0]]);
const readAll = (fields) => Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, field.hidden ? "" : field.read()]));
const endField = (is, value) => showWhile(is, (test) => test === "BETWEEN", textField("and", value));

function filterField(filter = {}) {
  const is = choice("Test", testOptions([...TESTS.keys()]), filter.is);
  const type = choice("Type", FILTER_TYPES, filter.type);
  const fields = {
    name: textField("Filter attribute", filter.name, { required: true, placeholder: "name, or path.to[0].it" }), is, type,
    value: showWhile(type, (chosen) => chosen !== "NULL", textField("Value", filter.value)), end: endField(is, filter.end),
  };
  const operands = showWhile(is, hasValue, row(type, fields.value, fields.end));
  return el("div.row.filter", { read: () => readAll(fields) }, fields.name, is, operands);
}

// By their names in the page's address.
function keyFields(keys, search) {
  const [partition, sort] = ["key", "sort"].map((role) => keys.filter((key) => key.role === role));
  const fields = (title, some) => Object.fromEntries(some.map(({ field, name, type }) => [field, textField(`${title}: ${visible(name)}`,
    search[field], { placeholder: `any ${TYPE_NAMES[type]}${type === "B" ? ", in base64" : ""}` })]));
  if (sort.length === 0) return fields("Partition key", partition);
  const is = choice(sort.length > 1 ? "Comparison of the last value" : "Comparison",
    testOptions(KEY_TESTS.filter((test) => test !== "BEGINS_WITH" || sort.some((key) => key.type !== "N"))), search.is);
  return {
    ...fields("Partition key", partition), is, ...fields("Sort key", sort), end: endField(is, search.end),
    reverse: choice("Order", [["", "Ascending"], ["yes", "Descending"]], search.reverse),
  };
}

// The form's `isEdited` tells whether its fields differ from the search. Its `search` is the one that they describe.
export function searchForm(described, search, go) {
  const index = choice("Index", [["", "None"], ...indexesOf(described).map(({ IndexName }) => [IndexName, IndexName])], search.index);
  const keys = keyFields(keysOf(described, search.index), search);
  const filters = fieldList("filter", filterField, filtersOf(search));
  const searchOf = (more) => ({
    table: search.table, index: index.read(), ...more, filters: filters.read().length > 0 ? JSON.stringify(filters.read()) : undefined,
  });
  const find = (more) => go("items", searchOf(more));
  listen(index.input, { change: () => find({}) });
  const fieldsAsText = () => JSON.stringify([readAll(keys), filters.read()]);
  const first = fieldsAsText();
  const typedSearch = () => withKeyConditions(described, searchOf(readAll(keys)));
  const form = el("form.fields", { isEdited: () => fieldsAsText() !== first, search: typedSearch },
    row(index, Object.values(keys), el("button.primary", "Find")), filters);
  return listen(form, { submit: () => find(readAll(keys)) });
}
