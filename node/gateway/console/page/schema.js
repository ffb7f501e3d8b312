// The keys and indexes of a table: reads them from its description, and has the fields that define new ones.
import { el } from "./dom.js";
import { choice, fieldList, nameField, resourceNameField, row, showWhile } from "./fields.js";
import { visible } from "./format.js";

export const TYPE_NAMES = { S: "string", N: "number", B: "binary" };
export const PROJECTIONS = { ALL: "all attributes", KEYS_ONLY: "keys only", INCLUDE: "keys and chosen attributes" };

export const indexesOf = (described) => [...described.GlobalSecondaryIndexes ?? [], ...described.LocalSecondaryIndexes ?? []];
// Queries cannot read a vector index, so only the lists of indexes have those.
/** @param {object} described @returns {object[]} */
export const listedIndexesOf = (described) => [...indexesOf(described), ...described.VectorIndexes ?? []];

// The key attributes of the table or one of its indexes. In a search they are the fields key, key2, ..., sort, sort2, ...
export function keysOf(described, index) {
  const { KeySchema } = indexesOf(described).find((known) => known.IndexName === index) ?? described;
  return [["HASH", "key"], ["RANGE", "sort"]].flatMap(([keyType, role]) =>
    KeySchema.filter((key) => key.KeyType === keyType).map(({ AttributeName: name }, place) => ({
      name, role, field: place === 0 ? role : `${role}${place + 1}`,
      type: described.AttributeDefinitions.find((known) => known.AttributeName === name).AttributeType,
    })));
}

// It reads as a list of one key, or of none while it is empty.
export function keyField(title, KeyType, required) {
  const name = nameField(title, "", { required, placeholder: required ? "" : "none" });
  const type = choice("Type", Object.entries(TYPE_NAMES));
  type.input.ariaLabel = `${title}'s type`;
  const read = () => name.read() ? [{ AttributeName: name.read(), AttributeType: type.read(), KeyType }] : [];
  return el("div.row.key", { read }, name, type);
}

export const keySchema = (keys) => keys.map(({ AttributeName, KeyType }) => ({ AttributeName, KeyType }));

export function attributeDefinitions(keys) {
  const types = new Map();
  for (const { AttributeName: name, AttributeType: type } of keys) {
    if ((types.get(name) ?? type) !== type) throw new Error(`The attribute ${visible(name)} needs the same type in all keys.`);
    types.set(name, type);
  }
  return [...types].map(([AttributeName, AttributeType]) => ({ AttributeName, AttributeType }));
}

// It reads as { local, keys, definition }. Only a new table can get a local index; `tableKey` is its partition key's field.
export function indexField(tableKey) {
  const name = resourceNameField("Index name");
  const kind = choice("Kind", [["", "global"], ["local", "local"]]);
  const [partition, sort] = [keyField("Index partition key", "HASH", true), keyField("Index sort key", "RANGE", false)];
  const projection = choice("Projection", Object.entries(PROJECTIONS));
  const included = fieldList("attribute", (value) => nameField("Attribute", value, { required: true }), [""]);
  const read = () => {
    if (kind.read() && sort.read().length === 0) throw new Error("A local index needs a sort key.");
    const keys = [...(kind.read() ? tableKey : partition).read(), ...sort.read()];
    const Projection = { ProjectionType: projection.read(), NonKeyAttributes: included.hidden ? undefined : included.read() };
    return { local: Boolean(kind.read()), keys, definition: { IndexName: name.read(), KeySchema: keySchema(keys), Projection } };
  };
  return el("div.group", { read }, row(name, tableKey && kind, projection), row(showWhile(kind, (local) => !local, partition), sort),
    showWhile(projection, (type) => type === "INCLUDE", included));
}
