// Counts the items that a change of a table would destroy or leave out. A large table is counted only in part.
import { PLACE, nowMs } from "./api.js";
import { el } from "./dom.js";
import { OLDEST_EXPIRY_S } from "./expiry.js";
import { typeOf } from "./filters.js";
import { brief, count, plural, visible } from "./format.js";
import { attribute } from "./item_changes.js";
import { TYPE_NAMES } from "./schema.js";
import { reader } from "./search.js";
import { eachPage } from "./walk.js";

const PATIENCE_MS = 5000;
const SAMPLE_ITEMS = 100;

// The quotes keep a name with a dot from being a path, which no TTL or key is.
const wholeName = (name) => name.includes('"') ? name : `"${name}"`;

/** @param {object} described @param {object[]} filters @returns {Promise<import("./walk.js").Tally>} */
function countItems(described, filters) {
  const until = Date.now() + PATIENCE_MS;
  const read = reader(described, { filters: JSON.stringify(filters) }, { Select: "COUNT", ConsistentRead: true });
  return eachPage(read, () => Date.now() < until, () => {});
}

// Empty if no item would expire.
/** @param {object} described @param {string} name @returns {Promise<string>} */
export async function expiryLosses(described, name) {
  const nowS = Math.ceil(nowMs() / 1000);
  const filter = { name: wholeName(name), is: "BETWEEN", type: "N", value: nowS - OLDEST_EXPIRY_S, end: nowS };
  try {
    const { found, examined, complete } = await countItems(described, [filter]);
    if (complete && found === 0) return "";
    return `${count(found)} of ${complete ? "" : "the first "}${plural(examined, "item")} on ${PLACE} would expire now.`;
  } catch (error) {
    if (error.badKey) throw error;
    return `It is not known how many items would expire now: ${error.message}`;
  }
}

// Empty if the first items that have the keys of a new index have them in its types.
/** @param {object} described @param {{ AttributeName: string, AttributeType: string }[]} keys @returns {Promise<string>} */
export async function indexLosses(described, keys) {
  const until = Date.now() + PATIENCE_MS;
  for (const { AttributeName: name, AttributeType: type } of keys) {
    const values = [];
    const filters = JSON.stringify([{ name: wholeName(name), is: "EXISTS", value: "" }]);
    const read = reader(described, { filters }, { ConsistentRead: true });
    try {
      await eachPage(read, () => values.length < SAMPLE_ITEMS && Date.now() < until,
        (items) => values.push(...items.map((item) => attribute(item, name)).filter(Boolean)), SAMPLE_ITEMS);
    } catch (error) {
      if (error.badKey) throw error;
      return `It is not known whether the items have ${visible(name)} as a ${TYPE_NAMES[type]} value: ${error.message}`;
    }
    const others = values.filter((value) => typeOf(value) !== type);
    if (others.length === 0) continue;
    return `${visible(name)} is no ${TYPE_NAMES[type]} value in ${count(others.length)} of ${plural(values.length, "examined item")}, ` +
      `but for example ${brief(others[0])}. The index would leave those items out, and every write of such a value would be refused.`;
  }
  return "";
}

// It shows the table's estimate until the count is known.
/** @param {object} described @returns {Element} */
export function itemsAtStake(described) {
  const words = (amount, items) => `${described.TableName} on ${PLACE} has ${amount}${plural(items, "item")}.`;
  const shown = el("strong", { role: "status" }, words("about ", described.ItemCount));
  countItems(described, []).then(({ found, complete }) => {
    if (complete || found > described.ItemCount) shown.textContent = words(complete ? "" : "at least ", found);
  }, () => {}); // A key that manages a table need not read it.
  return shown;
}
