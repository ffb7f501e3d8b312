// Deletes a table's items one by one, so its settings, indexes and stream stay.
import { call } from "./api.js";
import { askByName } from "./dialog.js";
import { el } from "./dom.js";
import { plural } from "./format.js";
import { conditionFailed } from "./item_changes.js";
import { itemsAtStake } from "./losses.js";
import { keysOf } from "./schema.js";
import { reader } from "./search.js";
import { LeftOut, eachItem, eachPage, keyInWords } from "./walk.js";
import { sameTable } from "./write.js";

const PAGE_ITEMS = 96;

/** @param {object} described @returns {void} */
export function requireUnprotected({ DeletionProtectionEnabled }) {
  if (DeletionProtectionEnabled) throw new Error("The table has deletion protection. Turn it off first.");
}

// A check for the deletion of a table, or of all its items.
/** @param {object} described @returns {() => Promise<void>} */
export const unprotected = (described) => () => sameTable(described)().then(requireUnprotected);

// Stops once `progress` has left the page. A deletion may be repeated, so it needs no invocation id.
async function deleteItems(described, progress) {
  const { TableName } = described;
  const names = Object.fromEntries(keysOf(described).map((key) => [`#${key.role}`, key.name]));
  const onlyKeys = { ConsistentRead: true, ProjectionExpression: Object.keys(names).join(), ExpressionAttributeNames: names };
  const goesOn = () => progress.isConnected;
  const exists = { ConditionExpression: "attribute_exists(#key)", ExpressionAttributeNames: { "#key": names["#key"] } };
  const refused = new LeftOut((key) => keyInWords({ keyNames: Object.values(names) }, key));
  let [deleted, gone] = [0, 0];
  const { found, complete } = await eachPage(reader(described, {}, onlyKeys), goesOn,
    (keys) => eachItem(keys, goesOn, unprotected(described), refused, async (Key) => {
      await call("DeleteItem", { TableName, Key, ...exists })
        .then(() => deleted++, (error) => conditionFailed(error) ? gone++ : Promise.reject(error));
      progress.textContent = `Deleted ${plural(deleted, "item")} so far.`;
    }), PAGE_ITEMS);
  if (!complete || deleted + gone < found) {
    throw new Error(`Stopped after deleting ${plural(deleted, "item")}. ${TableName} is not empty.${refused.inWords("refused")}`);
  }
  return deleted;
}

export function confirmEmptying({ visit, described, load }) {
  const progress = el("strong", { role: "status" });
  const warning = [itemsAtStake(described), ` This deletes every item${described.Replicas?.length ? ", in all regions" : ""}, ` +
    "and has no undo. A stream gets a record for each. Items that are written meanwhile may stay. Cancel stops it. ", progress];
  askByName(visit, { verb: "Empty", kind: "table", name: described.TableName, warning }, async () => {
    const deleted = await deleteItems(described, progress);
    await visit.attempt(load);
    visit.tell(`Deleted ${plural(deleted, "item")} from ${described.TableName}.`);
  });
}
