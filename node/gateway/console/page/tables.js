// The list of tables. Every group measures a table that is described, so only one page of them is.
import { call, nowMs } from "./api.js";
import { findingsBadge, findingsOf, readAttention } from "./attention.js";
import { createTable } from "./create_table.js";
import { badge, button, card, el, link, listen, quiet, table, update } from "./dom.js";
import { NONE, bytes, count, plural, visible } from "./format.js";
import { listedIndexesOf } from "./schema.js";
import { deletionList } from "./undo.js";

const PAGE_TABLES = 25;

export const statusBadge = (status) => badge(status === "ACTIVE" ? "good" : "warn", status.toLowerCase());
// A table's units limit it only while it has this tag.
export const isEnforced = (tags) => tags.some(({ Key, Value }) => Key === "fastpath:enforce" && Value === "true");

export async function allNames(after) {
  const { TableNames, LastEvaluatedTableName: last } = await call("ListTables", { ExclusiveStartTableName: after });
  return last ? [...TableNames, ...await allNames(last)] : TableNames;
}

async function withBudget(described) {
  const { ProvisionedThroughput: provisioned = {}, OnDemandThroughput: most = {} } = described;
  const units = [provisioned.ReadCapacityUnits || most.MaxReadRequestUnits, provisioned.WriteCapacityUnits || most.MaxWriteRequestUnits];
  if (!units.some((each) => each > 0)) return described;
  const { Tags = [] } = await call("ListTagsOfResource", { ResourceArn: described.TableArn });
  const [read, write] = units.map((each) => each > 0 ? count(each) : "unlimited");
  return isEnforced(Tags) ? { ...described, budget: `${read} read, ${write} write units/s` } : described;
}

// One table may fail, for example if it was just deleted.
const describe = (TableName) =>
  call("DescribeTable", { TableName }).then((answer) => withBudget(answer.Table)).catch((error) => ({ TableName, error }));

const COLUMNS = [
  ["Table", (row) => link("items", { table: row.TableName }, row.TableName)],
  ["State", ({ error, TableStatus: state, findings }) => error?.denied ? badge("plain", "no rights")
    : error ? badge("bad", error.message) : state === "ACTIVE" && findingsBadge(findings) || statusBadge(state)],
  ["Key", (row) => row.KeySchema?.map((key) => visible(key.AttributeName)).join(", ") ?? NONE],
  ["Indexes", (row) => listedIndexesOf(row).map(({ IndexName: index, VectorAttribute }) =>
    VectorAttribute ? badge("plain", index) : link("items", { table: row.TableName, index }, badge("plain", index)))],
  ["Budget", (row) => row.budget ?? NONE],
  ["Items", (row) => count(row.ItemCount), "number"], ["Size", (row) => bytes(row.TableSizeBytes), "number"],
];

export async function tables({ name = "", from = 0 }, visit) {
  const [list, footer, end] = [el("div"), el("footer"), Number(from) + PAGE_TABLES];
  let all;
  const draw = (judged) => {
    const rows = all.map((row) => ({ ...row, findings: judged.error ? judged.findings : findingsOf(judged, row.TableName) }));
    update(list, el("div", table(COLUMNS, rows, name ? "No table has such a name." : "There are no tables yet.")));
  };
  const readNames = async () => (await allNames()).filter((known) => known.toLowerCase().includes(name.trim().toLowerCase()));
  const load = async () => {
    const atMs = nowMs();
    const names = await readNames();
    const [attention, ...described] = await Promise.all([readAttention(), ...names.slice(from, end).map(describe)]);
    all = described;
    draw(attention);
    update(footer, el("div", quiet(`${plural(names.length, "table")}. Large ones are estimated.`),
      from > 0 && link("tables", { name, from: Math.max(0, from - PAGE_TABLES) }, "Previous"),
      end < names.length && link("tables", { name, from: end }, "Next")));
    visit.date(atMs, () => visit.attempt(load));
  };
  await load();
  visit.repeat(async () => {
    const [names, attention] = await Promise.all([readNames(), readAttention()]); // The list needs a majority.
    return String(names.slice(from, end)) === String(all.map((row) => row.TableName)) ? draw(attention) : load();
  });
  const search = el("input", { type: "search", placeholder: "Find a table", ariaLabel: "Find a table", value: name });
  return card("Tables", [listen(el("form", search), { submit: () => visit.go("tables", { name: search.value }) }),
    button("Create table", () => createTable(visit), ".primary")], deletionList(), list, footer);
}
