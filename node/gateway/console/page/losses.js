// Counts the items that a change of a table would destroy. A large table is counted only in part.
import { PLACE, nowMs } from "./api.js";
import { el } from "./dom.js";
import { count, plural } from "./format.js";
import { reader } from "./search.js";
import { eachPage } from "./walk.js";

const PATIENCE_MS = 5000;
const OLDEST_EXPIRY_S = 5 * 365 * 86400; // An older time is ignored.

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
  // The quotes keep a name with a dot from being a path, which no TTL is.
  const filter = { name: name.includes('"') ? name : `"${name}"`, is: "BETWEEN", type: "N", value: nowS - OLDEST_EXPIRY_S, end: nowS };
  try {
    const { found, examined, complete } = await countItems(described, [filter]);
    if (complete && found === 0) return "";
    return `${count(found)} of ${complete ? "" : "the first "}${plural(examined, "item")} on ${PLACE} would expire now.`;
  } catch (error) {
    if (error.badKey) throw error;
    return `It is not known how many items would expire now: ${error.message}`;
  }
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
