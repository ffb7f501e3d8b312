// Remembers one process's writes to each row. bench/application_parts/application_ledger.py checks a store against the ledgers of all processes.
// It grows with the rows, as the store does.
'use strict';

const { TABLES } = require('./records');

/** @import { Table } from './store' */
/** @typedef {{acknowledged: number, unknown: number, newest: number}} Entry `newest` is the highest acknowledged `n`. */

class Ledger {
  /** @type {Record<string, Map<string, Entry>>} */
  #tables = Object.fromEntries(TABLES.map((table) => [table, new Map()]));

  /**
   * Enters a write, whose outcome is unknown until the returned function gets the store's answer.
   * @param {Table} table @param {string} k
   * @returns {(n: number) => number} It returns its argument.
   */
  begin(table, k) {
    const entry = this.#tables[table].get(k) ?? { acknowledged: 0, unknown: 0, newest: 0 };
    this.#tables[table].set(k, entry);
    entry.unknown += 1;
    return (n) => {
      entry.unknown -= 1;
      if (n > 0) entry.acknowledged += 1;
      entry.newest = Math.max(entry.newest, n);
      return n;
    };
  }

  /** A read that begins now is stale if it finds a lower `n`. @param {Table} table @param {string} k */
  newest(table, k) {
    return this.#tables[table].get(k)?.newest || 1;
  }

  /** @param {Table} table @returns {[k: string, acknowledged: number, unknown: number][]} */
  entries(table) {
    return Array.from(this.#tables[table], ([k, entry]) => [k, entry.acknowledged, entry.unknown]);
  }
}

module.exports = { Ledger };
