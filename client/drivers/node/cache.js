// Keeps the answers of eventually consistent gets. Strong reads fill it, and an entry's age counts from the start of its read.
// So a hit shows every write that is older than maxAgeMs. An entry exists from that start: equal gets share its flight, and
// an eviction also keeps the flight's answer out.
'use strict';

const { Call } = require('./call');
const { inNextTurn, nowMs } = require('./clock');

/** @import { CacheOptions } from './index.d.ts' */
/** @import { Route } from './sdk/link' */
/** @import { Json } from './sdk/values' */
/** @import { Answer } from './wire/try' */
/** @typedef {{output: Promise<Json>, stop: AbortController, waiters: number, shared?: Promise<unknown>}} Flight */
/** @typedef {{slot: string, key: string, untilMs: number, bytes: number, flight?: Flight, answer?: Answer}} Entry */

const HITS_PER_TURN = 256; // Without a pause, a loop that polls an item would stop all timers and sockets.
const SHARE_LIMIT_MS = 1000; // A read may hang on a dead connection. After so long, the other gets make their own.
const ENTRY_BYTES = 600; // An entry's objects and headers. Its texts count with two bytes for each character.

/** Equal for all spellings of a key's value, plain or typed. Close numbers may share it. @param {any} value @returns {string | undefined} */
function roughly(value) {
  if (typeof value === 'string') return value;
  if (typeof value === 'number' || typeof value === 'bigint') return String(Number(value));
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64');
  if (value?.N !== undefined) return Number.isNaN(Number(value.N)) ? undefined : roughly(Number(value.N));
  return value ? roughly(value.S ?? value.B) : undefined;
}

/** Lists the tables and the keys or items of a write. @param {Json} parameters @returns {[string, Json | undefined][]} */
function writtenBy(parameters) {
  /** @type {(actions: Json[], table?: string) => [string, Json | undefined][]} */
  const of = (actions, table) => actions.flatMap(Object.values).map((write) => [table ?? write.TableName, write.Key ?? write.Item]);
  if (parameters.RequestItems) return Object.entries(parameters.RequestItems).flatMap(([table, actions]) => of(actions, table));
  return of(parameters.TransactItems ?? [{ parameters }]);
}

class TableCache {
  /** By slot, the least recently used first. @type {Map<string, Entry>} */
  #entries = new Map();
  /** The key attributes of all entries. They find the key in a written item. @type {string[]} */
  #names = [];
  #bytes = 0;
  #limits;

  /** @param {Required<CacheOptions>} limits */
  constructor(limits) {
    this.#limits = limits;
  }

  /** Returns the key's entry, which is empty if it is new; or nothing for an invalid key. @param {Json} typedKey */
  entryOf(typedKey) {
    const names = Object.keys(typedKey).sort();
    if (names.length !== this.#names.length || names.some((name, index) => name !== this.#names[index])) {
      this.evict();
      this.#names = names;
    }
    const slot = this.#slotOf(typedKey);
    if (slot === undefined) return undefined;
    const key = JSON.stringify(names.map((name) => typedKey[name]));
    const now = nowMs();
    let entry = this.#entries.get(slot);
    this.remove(entry);
    if (entry?.key !== key || now >= entry.untilMs) {
      entry = { slot, key, untilMs: now + this.#limits.maxAgeMs, bytes: ENTRY_BYTES + 2 * (slot.length + key.length) };
    }
    this.#add(entry);
    return entry;
  }

  /** @param {Entry} entry @param {Answer} answer */
  fill(entry, answer) {
    const wanted = this.remove(entry);
    Object.assign(entry, { answer, flight: undefined, bytes: entry.bytes + 2 * answer.text.length });
    if (wanted) this.#add(entry);
  }

  /** Returns whether the entry was there. @param {Entry | undefined} entry */
  remove(entry) {
    if (!entry || this.#entries.get(entry.slot) !== entry) return false;
    this.#bytes -= entry.bytes;
    return this.#entries.delete(entry.slot);
  }

  /** Removes an item, or all if its key is unclear. @param {Json} [item] */
  evict(item) {
    const slot = item ? this.#slotOf(item) : undefined;
    if (slot !== undefined) {
      this.remove(this.#entries.get(slot));
    } else {
      this.#entries.clear();
      this.#bytes = 0;
    }
  }

  /** @param {Entry} entry */
  #add(entry) {
    if (entry.bytes > this.#limits.maxBytes) return;
    this.#entries.set(entry.slot, entry);
    this.#bytes += entry.bytes;
    while (this.#bytes > this.#limits.maxBytes) this.remove(this.#entries.values().next().value);
  }

  /** @param {Json} item */
  #slotOf(item) {
    const parts = this.#names.map((name) => roughly(item[name]));
    return parts.includes(undefined) ? undefined : parts.join('\0');
  }
}

/** Its answer is typed, since a plain client may share the cache. @param {Call} get @param {AbortSignal} [signal] */
function strongRead(get, signal) {
  const parameters = { ...get.parameters, ConsistentRead: true };
  const read = new Call(get.link, get.plan, parameters, JSON.stringify(parameters), signal, get.headers);
  return Object.assign(read, { wantsPlainItems: false });
}

/** A strong read may need the pair, but the caller's get does not.
 * @param {Promise<Json>} output @param {Call} get @param {Route} route @returns {Promise<Json>} */
function orUncached(output, get, route) {
  return output.catch((error) => (error?.name === 'NotFreshException' ? get.run(route) : Promise.reject(error)));
}

/** Ends with the flight, or when it has kept other gets waiting for too long. @param {Flight} flight */
function share(flight) {
  return flight.shared ??= new Promise((resolve, reject) => {
    const timer = setTimeout(resolve, SHARE_LIMIT_MS);
    flight.output.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

/** @param {TableCache} table @param {Entry} entry @param {Call} get @param {Route} route @returns {Flight} */
function startFlight(table, entry, get, route) {
  const stop = new AbortController();
  const read = strongRead(get, stop.signal);
  const output = read.run(route);
  output.then(() => table.fill(entry, (get.answer = /** @type {Answer} */ (read.answer))), () => table.remove(entry));
  return { output, stop, waiters: 0 };
}

/** A flight ends early only if all its callers have left.
 * @param {TableCache} table @param {Entry} entry @param {Flight} flight @param {Call} get @param {Promise<any>} end */
async function waitFor(table, entry, flight, { signal, link }, end) {
  flight.waiters += 1;
  try {
    return await (!signal ? end : new Promise((resolve, reject) => {
      const abort = () => resolve(link.aborted(signal));
      signal.addEventListener('abort', abort);
      end.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
    }));
  } finally {
    flight.waiters -= 1;
    if (!flight.waiters && !entry.answer) {
      table.remove(entry);
      flight.stop.abort();
    }
  }
}

class Cache {
  /** The gets that sent nothing. */
  hits = 0;
  /** All entries were read with its credentials. @type {Route | undefined} */
  #route;
  #tables;

  /** @param {[string, Required<CacheOptions>][]} tables */
  constructor(tables) {
    this.#tables = new Map(tables.map(([name, limits]) => [name, new TableCache(limits)]));
  }

  /** If the table is unclear, all are emptied. @param {string} table @param {Json} [key] */
  bust(table, key) {
    if (typeof table === 'string') this.#tables.get(table)?.evict(key);
    else this.#evict();
  }

  /** Evicts at the start and at the end of a write, whatever its outcome. Without parameters, it evicts all.
   * @param {Json | undefined} parameters @param {() => Promise<Json>} write */
  async around(parameters, write) {
    this.#evict(parameters);
    try {
      return await write();
    } finally {
      this.#evict(parameters);
    }
  }

  /** Runs any read, from the cache if it may. @param {Call} call @param {Route} route @returns {Promise<Json>} */
  read(call, route) {
    const { TableName, Key, ConsistentRead, ProjectionExpression, ExpressionAttributeNames, ReturnConsumedCapacity = 'NONE' } = call.parameters;
    const table = this.#tables.get(TableName);
    const whole = ProjectionExpression === undefined && !ExpressionAttributeNames && ReturnConsumedCapacity === 'NONE';
    if (!table || !Key || ConsistentRead || !whole || call.signal?.aborted) return call.run(route);
    if (route !== this.#route) this.#evict();
    this.#route = route;
    const entry = table.entryOf(Key);
    if (!entry) return call.run(route);
    if (entry.answer) return this.#hit(table, entry, call, route);
    if (entry.flight) return orUncached(this.#hit(table, entry, call, route), call, route);
    entry.flight = startFlight(table, entry, call, route);
    return orUncached(waitFor(table, entry, entry.flight, call, entry.flight.output), call, route);
  }

  /** Each caller gets its own objects. @param {TableCache} table @param {Entry} entry @param {Call} get @param {Route} route */
  async #hit(table, entry, get, route) {
    if (entry.flight) await waitFor(table, entry, entry.flight, get, share(entry.flight));
    const { answer } = entry;
    if (!answer) return strongRead(get, get.signal).run(route);
    const output = get.plan.decode(answer) ?? await get.plan.decodeBySdk(answer);
    output.$metadata.attempts = output.$metadata.totalRetryDelay = 0;
    this.hits += 1;
    if (this.hits % HITS_PER_TURN === 0) await new Promise((resolve) => inNextTurn(() => resolve(undefined)));
    return output;
  }

  /** @param {Json} [parameters] */
  #evict(parameters) {
    if (parameters) for (const [table, item] of writtenBy(parameters)) this.bust(table, item);
    else for (const table of this.#tables.values()) table.evict();
  }
}

module.exports = { Cache };
