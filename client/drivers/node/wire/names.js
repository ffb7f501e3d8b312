// Looks an endpoint's host up for new connections, and gives its last addresses while the name server is slow or down.
// A look-up outlasts the timeouts of a try, so its answer serves a later one.
'use strict';

const { nowMs } = require('../clock');
const { dns, timers: { clearTimeout, setImmediate, setTimeout } } = require('../runtime'); // A test's fake timers replace the global ones.

/** @import { LookupAddress, LookupOptions } from 'node:dns' */

const PATIENCE_MS = 1000; // For a new answer, before the last addresses are used.
const STAYS_SLOW_MS = 30_000; // For so long after a slow look-up, nobody waits for the next one.
const CONFIRM_MS = 2000; // For each name server to confirm that a name is gone.

/** dns.lookup gives the verdict of the last source in nsswitch.conf. With "dns myhostname", it thus denies a name whose server
 * has only failed. A new resolver reads the current resolv.conf. @param {string} host */
async function nameServerDenies(host) {
  try {
    await new dns.promises.Resolver({ timeout: CONFIRM_MS, tries: 1 }).resolve4(host);
    return false;
  } catch (/** @type {any} */ error) {
    return error.code === dns.NOTFOUND || error.code === dns.NODATA;
  }
}

class Name {
  /** @type {LookupAddress[]} */
  #addresses = [];
  /** @type {Error | null} */
  #error = null;
  /** It is set while a look-up runs, and settles when connections need not wait any longer. @type {Promise<void> | undefined} */
  #usable;
  #slowUntilMs = 0;
  #patienceMs;

  /** @param {number[]} timeoutsMs Those that include the look-up. A time of 0 means no limit. */
  constructor(timeoutsMs) {
    this.#patienceMs = Math.min(PATIENCE_MS, ...timeoutsMs.filter(Boolean).map((ms) => ms / 4));
  }

  /** The end of a timeout's message. */
  get cause() {
    return this.#usable && !this.#addresses.length ? ': the name server has not answered yet' : '';
  }

  /** @type {import('node:net').LookupFunction} */
  lookup = (host, options, done) => {
    this.#usable ??= this.#begin(host, options);
    void this.#usable.then(() => {
      const [first] = this.#addresses;
      if (!first) done(this.#error, '', 0);
      else if (options.all) done(null, this.#addresses);
      else done(null, first.address, first.family);
    });
  };

  /** @param {string} host @param {LookupOptions} options @returns {Promise<void>} */
  #begin(host, options) {
    const beganMs = nowMs();
    let settle = () => {};
    /** @type {Promise<void>} */
    const usable = new Promise((resolve) => { settle = resolve; });
    const timer = this.#addresses.length ? setTimeout(settle, beganMs < this.#slowUntilMs ? 0 : this.#patienceMs) : undefined;
    // A program's own cache in place of dns.lookup may answer at once.
    dns.lookup(host, { ...options, all: true }, (error, addresses) => setImmediate(async () => {
      if (!error) this.#addresses = addresses;
      else if (error.code === 'ENOTFOUND' && this.#addresses.length && await nameServerDenies(host)) this.#addresses = [];
      clearTimeout(timer);
      this.#usable = undefined;
      this.#error = error;
      this.#slowUntilMs = nowMs() - beganMs > this.#patienceMs ? nowMs() + STAYS_SLOW_MS : 0;
      settle();
    }));
    return usable;
  }
}

module.exports = { Name };
