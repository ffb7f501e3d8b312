// PostgreSQL's primary, through node-postgres or Postgres.js. Each call is one prepared statement.
'use strict';

const { Pool } = require('pg');
const { default: postgres } = require('postgres');

const { FIELDS, STOCK, TABLES, lastOfPartition } = require('../records');

/** @import { Store, Table, Way } from '../store' */
/** @typedef {{rows(text: string, values: any[]): Promise<any[]>, end(): Promise<void>}} Client */

/** @param {Way} way @returns {Client} */
function nodePostgres(way) {
  const pool = new Pool({ connectionString: way.urls[0], max: way.pool, idleTimeoutMillis: 0 });
  /** @type {Map<string, string>} The prepared statements' names, by their text. */
  const names = new Map();
  return {
    async rows(text, values) {
      if (!names.has(text)) names.set(text, `s${names.size}`);
      return (await pool.query({ name: names.get(text), text, values })).rows;
    },
    end: () => pool.end(),
  };
}

/** It pipelines when all its connections are busy. @param {Way} way @returns {Client} */
function postgresJs(way) {
  const sql = postgres(way.urls[0], { max: way.pool });
  return { rows: (text, values) => sql.unsafe(text, values, { prepare: true }), end: () => sql.end() };
}

/** @implements {Store} */
class PostgresStore {
  /** @param {Client} client */
  constructor(client) {
    this.client = client;
  }

  /** @param {string} text @param {unknown[]} values */
  #rows(text, ...values) {
    return this.client.rows(text, values);
  }

  /** @param {string} text @param {unknown[]} values @returns {Promise<number>} */
  async #write(text, ...values) {
    return (await this.#rows(`${text} RETURNING n`, ...values))[0]?.n ?? 0;
  }

  async create() {
    for (const table of TABLES) {
      const columns = ['k text PRIMARY KEY', 'n integer NOT NULL', ...FIELDS[table].map((field) => `${field} text`)];
      // The free part of each page keeps updates out of the indexes.
      await this.#rows(`CREATE TABLE ${table} (${columns}) WITH (fillfactor = 80)`);
    }
    await this.#rows('CREATE INDEX ON proposals (author, published) INCLUDE (k, title)');
  }

  /** @type {Store['fill']} */
  async fill(table, rows) {
    await this.#rows(`INSERT INTO ${table} SELECT * FROM json_populate_recordset(NULL::${table}, $1)`, JSON.stringify(rows));
  }

  async settle() {
    await this.#rows('VACUUM ANALYZE items, proposals, products');
    await this.#rows('CHECKPOINT');
  }

  /** @param {Table} table */
  async *scan(table) {
    yield* await this.#rows(`SELECT k, n FROM ${table}`);
  }

  /** The connections stay for this client's next turn, with their prepared statements and plans. */
  async close() {}

  /** @type {Store['get']} */
  async get(table, k) {
    return (await this.#rows(`SELECT * FROM ${table} WHERE k = $1`, k))[0];
  }

  /** @type {Store['range']} */
  range(k, limit) {
    return this.#rows('SELECT * FROM items WHERE k BETWEEN $1 AND $2 ORDER BY k LIMIT $3', k, lastOfPartition(k), limit);
  }

  /** @type {Store['list']} */
  list(author, limit) {
    return this.#rows(`SELECT k, title FROM proposals WHERE author = $1 ORDER BY published DESC LIMIT ${limit}`, author);
  }

  /** @type {Store['insert']} */
  insert(table, row) {
    const values = ['k', 'n', ...FIELDS[table]].map((field) => row[field]);
    return this.#write(`INSERT INTO ${table} VALUES (${values.map((_, i) => `$${i + 1}`)}) ON CONFLICT DO NOTHING`, ...values);
  }

  /** @type {Store['update']} */
  update(table, k, field, value, expected) {
    const text = `UPDATE ${table} SET ${field} = $2, n = n + 1 WHERE k = $1`;
    return expected === undefined ? this.#write(text, k, value) : this.#write(`${text} AND n = $3`, k, value, expected);
  }

  /** @type {Store['hit']} */
  hit(k) {
    return this.#write('INSERT INTO limits VALUES ($1, 1) ON CONFLICT (k) DO UPDATE SET n = limits.n + 1', k);
  }

  /** @type {Store['sell']} */
  async sell(product, order) {
    const text = `WITH sold AS (UPDATE products SET n = n + 1 WHERE k = $1 AND n < ${STOCK} RETURNING k)
                  INSERT INTO orders SELECT $2::text, 1, $3::text FROM sold`;
    if (!(await this.#write(text, product, order.k, order.address))) throw new Error(`${product} is sold out`);
  }
}

/** @type {Record<string, {pool: number, client: Client}>} */
const kept = {};

/** @param {Way} way */
exports.connect = async (way) => {
  if (kept[way.client]?.pool !== way.pool) {
    await kept[way.client]?.client.end();
    kept[way.client] = { pool: way.pool, client: way.client === 'postgresjs' ? postgresJs(way) : nodePostgres(way) };
  }
  return new PostgresStore(kept[way.client].client);
};
