// YCSB's workloads, and an application for sales proposals. It knows neither a driver nor the pace of its operations.
'use strict';

const { Ledger } = require('./ledger');
const { Weighted, Zipfian, below, text } = require('./random');
const { FIELDS, TEXTS, keyOf } = require('./records');

/** @import { Row, Store, Table } from './store' */
/** @import { Operation, Reads } from './load' */

const PRODUCTS = 1000;
const PROPOSALS_PER_AUTHOR = 20;
const LISTED = 10;
const RANGE_LIMIT = 100;
const MODIFY_TRIES_LIMIT = 100;
const FILL_ROWS = 200;

/** @type {Record<string, Record<string, number>>} Each operation's share, in percent. */
const WORKLOADS = {
  A: { read: 50, update: 50 },
  B: { read: 95, update: 5 },
  C: { read: 100 },
  D: { latest: 95, insert: 5 },
  E: { range: 95, insert: 5 },
  F: { read: 50, modify: 50 },
  mix: { fetch: 70, list: 10, autosave: 9, limit: 5, idempotency: 3, sale: 2, publish: 1 },
};

/** An answer that no delay or fault excuses. */
class WrongAnswer extends Error {
  name = 'WrongAnswer';
}

class Starved extends Error {
  name = 'Starved';
}

/** @param {Table} table @param {string} k @returns {Row} */
const newRow = (table, k) => ({ k, n: 1, ...Object.fromEntries(FIELDS[table].map((field) => [field, text()])) });

/** @param {number} proposal */
const authorOf = (proposal) => keyOf(Math.floor(proposal / PROPOSALS_PER_AUTHOR));

/** One process's part of the application. */
class Application {
  ledger = new Ledger();
  /** @type {string[]} The items that this process has inserted, in order. */
  #inserted = [];
  #lastRequest = '';
  #newKeys = 0;

  /**
   * @param {Store} store It may be replaced by another connection to the same data.
   * @param {{items: number, process: number, processes: number}} share `process` counts from 0.
   */
  constructor(store, share) {
    this.store = store;
    this.share = share;
    this.popular = new Zipfian(share.items);
  }

  /** Adds this process's share of a table's first rows. @param {Table} table */
  async fill(table) {
    const count = table === 'products' ? PRODUCTS : this.share.items;
    for (let first = this.share.process * FILL_ROWS; first < count; first += this.share.processes * FILL_ROWS) {
      const rows = Array.from({ length: Math.min(FILL_ROWS, count - first) }, (_, i) => ({
        ...newRow(table, keyOf(first + i)),
        ...(table === 'proposals' && { author: authorOf(first + i), published: String(Date.now()) }),
      }));
      await this.store.fill(table, rows);
      for (const row of rows) this.ledger.begin(table, row.k)(1);
    }
  }

  /** @param {string} workload @returns {() => Operation} It draws the workload's next operation. */
  source(workload) {
    const operations = Object.keys(WORKLOADS[workload]).map((name) => ({ name, run: this.operations[name] }));
    const shares = new Weighted(Object.values(WORKLOADS[workload]));
    return () => operations[shares.draw()];
  }

  /** @type {Record<string, Operation['run']>} */
  operations = {
    read: (reads) => this.#get('items', this.#popularKey(), reads),
    update: () => this.#edit('items', this.#popularKey()),
    latest: (reads) => this.#get('items', this.#recentKey(), reads),
    insert: async () => this.#inserted.push(await this.#insertNew('items')),
    range: (reads) => this.#range(this.#popularKey(), 1 + below(RANGE_LIMIT), reads),
    modify: (reads) => this.#modify(this.#popularKey(), reads),

    fetch: (reads) => this.#get('proposals', this.#popularKey(), reads),
    list: (reads) => this.#list(authorOf(this.popular.scattered()), reads),
    autosave: (reads) => this.#autosave(this.#popularKey(), reads),
    limit: () => this.#hit(`${authorOf(this.popular.scattered())}/${Math.floor(Date.now() / 60_000)}`),
    idempotency: () => this.#recordRequest(),
    sale: () => this.#sell(keyOf(below(PRODUCTS))),
    publish: () => this.#update('proposals', this.#popularKey(), 'published', String(Date.now())),
  };

  #popularKey() {
    return keyOf(this.popular.scattered());
  }

  #recentKey() {
    const age = this.popular.draw();
    return this.#inserted.at(-1 - age) ?? keyOf(this.share.items - 1 - (age - this.#inserted.length));
  }

  #newKey() {
    return keyOf(this.share.items + this.#newKeys++ * this.share.processes + this.share.process);
  }

  /**
   * Returns the row's `n`, or 0 if it is missing.
   * @param {Table} table @param {string} k @param {Reads} reads
   */
  async #get(table, k, reads, find = () => this.store.get(table, k)) {
    const newest = this.ledger.newest(table, k);
    const row = await find();
    if (row && (row.k !== k || !FIELDS[table].every((field) => row[field]))) throw new WrongAnswer(`${table} ${k} is not whole`);
    const n = row?.n ?? 0;
    reads.gets += 1;
    if (n < newest) reads.stale += 1;
    return n;
  }

  /** Its first row is judged as a get. @param {string} k @param {number} limit @param {Reads} reads */
  #range(k, limit, reads) {
    return this.#get('items', k, reads, async () => {
      const rows = await this.store.range(k, limit);
      if (rows.length > limit) throw new WrongAnswer(`${rows.length} items, for a limit of ${limit}`);
      return rows[0]?.k === k ? rows[0] : undefined;
    });
  }

  /** Every author has proposals, so an empty list is stale. @param {string} author @param {Reads} reads */
  async #list(author, reads) {
    const { length } = await this.store.list(author, LISTED);
    if (length > LISTED) throw new WrongAnswer(`${length} proposals, for a limit of ${LISTED}`);
    if (length === 0) reads.stale += 1;
  }

  /** @type {Store['update']} */
  async #update(table, k, field, value, expected) {
    const end = this.ledger.begin(table, k);
    const n = end(await this.store.update(table, k, field, value, expected));
    if (expected === undefined ? n < 2 : n > 0 && n !== expected + 1) throw new WrongAnswer(`an update of ${k} returned ${n}`);
    return n;
  }

  /** @param {Table} table @param {string} k @param {number} [expected] */
  #edit(table, k, expected) {
    return this.#update(table, k, TEXTS[below(TEXTS.length)], text(), expected);
  }

  /** @param {string} k @param {Reads} reads */
  async #modify(k, reads) {
    for (let tries = 0; tries < MODIFY_TRIES_LIMIT; tries += 1) {
      if (await this.#edit('items', k, await this.#get('items', k, reads))) return;
    }
    throw new Starved(`other writers of ${k} always came first`);
  }

  /** @param {string} k @param {Reads} reads */
  async #autosave(k, reads) {
    await this.#edit('proposals', k);
    await this.#get('proposals', k, reads);
  }

  /** @param {Table} table @param {string} k */
  async #insert(table, k) {
    const end = this.ledger.begin(table, k);
    return end(await this.store.insert(table, newRow(table, k)));
  }

  /** @param {Table} table */
  async #insertNew(table) {
    const k = this.#newKey();
    if (!(await this.#insert(table, k))) throw new WrongAnswer(`the new key ${k} of ${table} was refused`);
    return k;
  }

  /** One request in ten repeats the last. The ledger shows if the store accepts that. */
  async #recordRequest() {
    if (this.#lastRequest && below(10) === 0) await this.#insert('requests', this.#lastRequest);
    else this.#lastRequest = await this.#insertNew('requests');
  }

  /** @param {string} k */
  async #hit(k) {
    const end = this.ledger.begin('limits', k);
    end(await this.store.hit(k));
  }

  /** @param {string} product */
  async #sell(product) {
    const order = newRow('orders', `${product}/${this.#newKey()}`);
    const ends = [this.ledger.begin('products', product), this.ledger.begin('orders', order.k)];
    await this.store.sell(product, order);
    for (const end of ends) end(1);
  }
}

module.exports = { Application, WrongAnswer };
