// A table's time to live, and what it means for an item. The rules are in cluster/manual/use/EXPIRY.md.
import { call, nowMs } from "./api.js";
import { visible } from "./format.js";
import { attribute } from "./item_changes.js";

export const OLDEST_EXPIRY_S = 5 * 365 * 86400; // An older time is ignored.
const YEAR_5000_S = 1e11;

// `name` is undefined if the table's items do not expire.
/** @typedef {{ name?: string, graceS: number }} Expiry */

/** @param {string} TableName @returns {Promise<Expiry>} */
export async function readExpiry(TableName) {
  const { TimeToLiveDescription: described } = await call("DescribeTimeToLive", { TableName });
  return { name: described.AttributeName, graceS: described.FastpathGraceSeconds ?? 0 };
}

// NaN if the item has no time that counts.
/** @param {Expiry} expiry @param {object} item @returns {number} */
function endOf({ name, graceS }, item) {
  const seconds = Number(name && attribute(item, name)?.N);
  return seconds > nowMs() / 1000 - OLDEST_EXPIRY_S && seconds < YEAR_5000_S ? seconds + graceS : NaN;
}

// The table would take such an item, and never show it.
/** @param {Expiry} expiry @param {object} item @returns {boolean} */
export const hasExpired = (expiry, item) => endOf(expiry, item) <= nowMs() / 1000;

// For an item that has the attribute.
/** @param {Expiry} expiry @param {object} item @returns {string | false} */
export function noteOfExpiry(expiry, item) {
  if (hasExpired(expiry, item)) return `${visible(expiry.name)} is in the past, so the item expires at once.`;
  return Number.isNaN(endOf(expiry, item)) && `${visible(expiry.name)} is no time in seconds since 1970, so the item never expires.`;
}
