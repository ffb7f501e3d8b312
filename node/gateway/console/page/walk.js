// The loops of the actions on many items. Each ends early once `goesOn` returns false.
import { briefKey, count } from "./format.js";

const AT_ONCE = 6; // A browser opens no more connections to one host.
const CHECK_EVERY = 16 * AT_ONCE;
const THROTTLED = /ProvisionedThroughputExceeded|Throttling|RequestLimitExceeded|ConsoleBusy/;
const OF_ONE_ITEM = /Validation|ItemCollectionSizeLimitExceeded|TransactionConflict|ReplicatedWriteConflict/;
const NAMED_LIMIT = 100;
const REASONS_LIMIT = 5;
const PAUSES_MS = [100, 200, 400, 800, 1600, 3200];

/** @typedef {{ found: number, examined: number, complete: boolean }} Tally */

/** @param {{ found: number, examined: number }} tally @returns {string} */
export const tallyInWords = ({ found, examined }) => `${count(found)} found${examined ? `, ${count(examined)} examined` : ""}`;

/** @param {{ keyNames: string[] }} place @param {object} item @returns {string} */
export const keyInWords = ({ keyNames }, item) => keyNames.map((name) => briefKey(item[name])).join(" / ");

// Names the items that an action has left out, by their reasons.
export class LeftOut {
  size = 0;
  named = new Map();

  /** @param {(item: object) => string} nameOf */
  constructor(nameOf) {
    this.nameOf = nameOf;
  }

  /** @param {object} item @param {string} why @returns {void} */
  add(item, why) {
    if (++this.size > NAMED_LIMIT || this.named.size === REASONS_LIMIT && !this.named.has(why)) return;
    this.named.set(why, [...this.named.get(why) ?? [], this.nameOf(item)]);
  }

  // Empty if there are none. `what` follows their number.
  /** @param {string} what @returns {string} */
  inWords(what) {
    const more = this.size - [...this.named.values()].flat().length;
    const lists = [...this.named].map(([why, names]) => ` ${names.join(", ")}: ${why.replace(/\.?$/, ".")}`).join("");
    return this.size === 0 ? "" : ` ${count(this.size)} ${what}.${lists}${more > 0 ? ` And ${count(more)} more.` : ""}`;
  }
}

// A key that is confined to a partition "may write only" there.
const concernsOneItem = (error) => !error.unsure && (OF_ONE_ITEM.test(error.type) || error.denied && /may write only/.test(error.message));

// Repeats a call that a budget or a busy node has refused.
/** @template T @param {() => Promise<T>} send @param {() => boolean} goesOn @returns {Promise<T>} */
export async function patiently(send, goesOn) {
  for (const pauseMs of PAUSES_MS) {
    try {
      return await send();
    } catch (error) {
      if (!THROTTLED.test(error.type) || !goesOn()) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
  return send();
}

// Gives each page's items to `take`, with the tally so far.
/** @param {import("./search.js").Reader} read @param {() => boolean} goesOn @param {(items: object[], tally: Tally) => unknown} take
 * @param {number} [limit] @returns {Promise<Tally>} */
export async function eachPage(read, goesOn, take, limit = undefined) {
  const tally = { found: 0, examined: 0, complete: false };
  for (let start; !tally.complete && goesOn();) {
    const { items, found, examined, next } = await patiently(() => read(start, limit), goesOn);
    Object.assign(tally, { found: tally.found + found, examined: tally.examined + examined, complete: !next });
    await take(items, tally);
    start = next;
  }
  return tally;
}

// Runs `change` for a few items at once, and `check` before every hundred or so. Items that are refused go into `refused`.
// After any other failure no further change begins.
/** @param {object[]} items @param {() => boolean} goesOn @param {() => Promise<unknown>} check @param {LeftOut} refused
 * @param {(item: object) => Promise<unknown>} change @returns {Promise<boolean>} Whether it has reached all items. */
export async function eachItem(items, goesOn, check, refused, change) {
  const attempt = (item) => patiently(() => change(item), goesOn)
    .catch((error) => concernsOneItem(error) ? refused.add(item, error.message) : Promise.reject(error));
  for (let done = 0; done < items.length; done += AT_ONCE) {
    if (done % CHECK_EVERY === 0) await check();
    if (!goesOn()) return false;
    const results = await Promise.allSettled(items.slice(done, done + AT_ONCE).map(attempt));
    const failed = results.find((result) => result.status === "rejected");
    if (failed) throw failed.reason;
  }
  return true;
}
