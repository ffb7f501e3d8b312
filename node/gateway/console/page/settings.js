// The page of a table's settings. Each change has a dialog and a call of its own, so it leaves the other settings alone.
import { call, nowMs } from "./api.js";
import { windowOf } from "./backups.js";
import { capacityRow } from "./capacity.js";
import { ask, askByName } from "./dialog.js";
import { badge, button, card, el, facts, markFocus, table, update } from "./dom.js";
import { confirmEmptying, requireUnprotected, unprotected } from "./empty_table.js";
import { row, textField } from "./fields.js";
import { NONE, bytes, plural, utc, visible } from "./format.js";
import { indexCard, keyText } from "./indexes.js";
import { itemsAtStake } from "./losses.js";
import { keysOf, listedIndexesOf } from "./schema.js";
import { expiryRow, protectionRow, recoveryRow, streamRow } from "./switches.js";
import { tablePage } from "./table_page.js";
import { statusBadge } from "./tables.js";
import { sameTable, write } from "./write.js";

async function readSettings(TableName) {
  const { Table: described } = await call("DescribeTable", { TableName });
  const [{ TimeToLiveDescription: expiry }, { Tags: tags }, recovery] = await Promise.all([call("DescribeTimeToLive", { TableName }),
    call("ListTagsOfResource", { ResourceArn: described.TableArn }), windowOf(TableName)]);
  return { described, expiry, tags, recovery };
}

const isSettled = ({ described, expiry }) => !expiry.TimeToLiveStatus.endsWith("ING") &&
  [described.TableStatus, ...listedIndexesOf(described).map((index) => index.IndexStatus ?? "ACTIVE")].every((status) => status === "ACTIVE");

function confirmDeletion({ visit, described }) {
  const { TableName } = described;
  const warning = [itemsAtStake(described), " This deletes the table with all its items and indexes."];
  askByName(visit, { kind: "table", name: TableName, warning }, async () => {
    await write("DeleteTable", { TableName }, unprotected(described));
    if (visit.current()) visit.go("tables", {});
    visit.tell(`Deleted the table ${TableName}.`);
  });
}

function summaryCard(shown) {
  const { described } = shown;
  const regions = described.Replicas?.map((replica) => replica.RegionName).join(", ");
  const destroyer = (text, confirm) => button(text, () => shown.visit.attempt(async () => {
    requireUnprotected(described);
    confirm(shown);
  }), ".bad");
  const actions = row(destroyer("Empty table", confirmEmptying), destroyer("Delete table", confirmDeletion));
  return card("Table", actions, facts([
    ["State", statusBadge(described.TableStatus)],
    ["Partition key", keyText(keysOf(described), "key")], ["Sort key", keyText(keysOf(described), "sort")],
    ["Size", `about ${plural(described.ItemCount, "item")}, ${bytes(described.TableSizeBytes)}`],
    ["Created", `${utc(described.CreationDateTime)} UTC`], regions && ["Regions", regions], ["ARN", el("code", described.TableArn)],
    described.StreamSpecification && ["Stream's ARN", el("code", described.LatestStreamArn)],
  ]));
}

function tagCard({ visit, described: { TableArn: ResourceArn }, tags, change }) {
  const edit = ({ Key, Value }) => {
    const [key, value] = [textField("Key", Key, { required: true, readOnly: Boolean(Key) }), textField("Value", Value)];
    ask(visit, { title: Key ? "Change tag" : "Add tag" }, [key, value], async () => {
      if (!Key && tags.some((tag) => tag.Key === key.read())) throw new Error("The table has this tag already.");
      await change("TagResource", { ResourceArn, Tags: [{ Key: key.read(), Value: value.read() }] });
    });
  };
  const remove = ({ Key }) => ask(visit, { title: "Remove this tag?", action: "Remove tag", danger: true }, [el("p", visible(Key))],
    () => change("UntagResource", { ResourceArn, TagKeys: [Key] }));
  return card("Tags", button("Add tag", () => edit({})), table([
    ["Key", (tag) => visible(tag.Key)], ["Value", (tag) => visible(tag.Value) || NONE],
    ["", (tag) => [button("Change", () => edit(tag), ".link"), button("Remove", () => remove(tag), ".link")], "actions"],
  ], tags, "There are no tags."));
}

// `shown` has the settings, the visit, `load()`, which reads all again, and `change(operation, parameters)`, which ends with that.
const cards = (shown) => [
  el("div.halves", summaryCard(shown), card("Settings", isSettled(shown) ? null : badge("warn", "changing"),
    facts([expiryRow, streamRow, recoveryRow, protectionRow, capacityRow].map((rowOf) => rowOf(shown))))),
  indexCard(shown), tagCard(shown),
];

export async function settings({ table: name }, visit) {
  const content = el("div.stack");
  const shown = { visit, load };
  let [loads, drawn] = [0, ""];
  const changeOf = (described) => async (operation, parameters) => {
    try {
      await write(operation, parameters, sameTable(described));
      visit.tell("Saved the change.");
    } finally {
      await visit.attempt(load); // A refusal often means that the page was out of date.
    }
  };
  async function load() {
    const [number, atMs] = [++loads, nowMs()];
    const read = await readSettings(name);
    if (number !== loads) return;
    visit.date(atMs, () => visit.attempt(load));
    const fresh = el("div", cards(Object.assign(shown, read, { change: changeOf(read.described) })));
    // New buttons would lose a click that has begun, so sizes alone do not replace them.
    const before = drawn;
    drawn = JSON.stringify(read, (key, value) => /Count$|Bytes$|RestorableDateTime$/.test(key) ? undefined : value);
    if (drawn === before) return update(content, fresh);
    const refocus = markFocus(content);
    content.replaceChildren(...fresh.children);
    refocus();
  }
  await load();
  visit.repeat(load);
  return tablePage(name, "settings", content);
}
