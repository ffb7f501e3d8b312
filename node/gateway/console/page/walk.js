// The loops of the actions on many items. Each ends early once `goesOn` returns false.
import { count } from "./format.js";

const AT_ONCE = 6; // A browser opens no more connections to one host.
const CHECK_EVERY = 16 * AT_ONCE;
const THROTTLED = /ProvisionedThroughputExceeded|Throttling|RequestLimitExceeded/;
const PAUSES_MS = [100, 200, 400, 800, 1600, 3200];

/** @typedef {{ found: number, examined: number, complete: boolean }} Tally */

/** @param {{ found: number, examined: number }} tally @returns {string} */
export const tallyInWords = ({ found, examined }) => `${count(found)} found${examined ? `, ${count(examined)} examined` : ""}`;

// Repeats a call that a budget has refused.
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

// Runs `change` for a few items at once, and `check` before every hundred or so. After a failure no further change begins.
/** @param {object[]} items @param {() => boolean} goesOn @param {() => Promise<unknown>} check
 * @param {(item: object) => Promise<unknown>} change @returns {Promise<boolean>} Whether it has reached all items. */
export async function eachItem(items, goesOn, check, change) {
  for (let done = 0; done < items.length; done += AT_ONCE) {
    if (done % CHECK_EVERY === 0) await check();
    if (!goesOn()) return false;
    const results = await Promise.allSettled(items.slice(done, done + AT_ONCE).map((item) => patiently(() => change(item), goesOn)));
    const failed = results.find((result) => result.status === "rejected");
    if (failed) throw failed.reason;
  }
  return true;
}
