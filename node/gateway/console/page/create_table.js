// The dialog that creates a table.
import { ask } from "./dialog.js";
import { el, quiet } from "./dom.js";
import { fieldList, resourceNameField, row } from "./fields.js";
import { attributeDefinitions, indexField, keyField, keySchema } from "./schema.js";
import { write } from "./write.js";

const INDEXES_LIMIT = 25;

export function createTable(visit) {
  const name = resourceNameField("Table name");
  const [partition, sort] = [keyField("Partition key", "HASH", true), keyField("Sort key", "RANGE", false)];
  const indexes = fieldList("index", () => indexField(partition), [], INDEXES_LIMIT);
  const parts = [name, row(partition, sort), indexes,
    el("p", quiet("Keys and local indexes cannot change later. Everything else is in the table's settings."))];
  ask(visit, { title: "Create table", action: "Create", wide: true }, parts, async () => {
    const [keys, all] = [[...partition.read(), ...sort.read()], indexes.read()];
    const definitions = (local) => {
      const found = all.filter((index) => index.local === local).map((index) => index.definition);
      return found.length > 0 ? found : undefined;
    };
    const { TableDescription: { TableName: table } } = await write("CreateTable", {
      TableName: name.read(), KeySchema: keySchema(keys), BillingMode: "PAY_PER_REQUEST",
      AttributeDefinitions: attributeDefinitions([...keys, ...all.flatMap((index) => index.keys)]),
      GlobalSecondaryIndexes: definitions(false), LocalSecondaryIndexes: definitions(true),
    });
    if (visit.current()) visit.go("items", { table });
    visit.tell(`Created the table ${table}.`);
  });
}
