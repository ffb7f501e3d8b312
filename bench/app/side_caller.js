// side_caller.js ROWS POSTGRES_PORT...: makes the kinds of calls that the mix lacks, for bench/year. All its reads are strong or fresh.
'use strict';

const { randomUUID } = require('node:crypto');
const { setTimeout: sleep } = require('node:timers/promises');
const { Pool } = require('pg');

const { WrongAnswer } = require('./application');
const { obey } = require('./commands');
const { Load } = require('./load');
const { Weighted, below } = require('./random');
const { keyOf } = require('./records');
const { clientOf, useKey } = require('./stores/dynamodb_clients');

/** @import { DynamoDBDocument } from '@aws-sdk/lib-dynamodb' */
/** @import { Operation } from './load' */

const NOTES = 100;
const BATCH_TRIES_LIMIT = 3;
const SHARES = { fresh: 60, draft: 15, cart: 5, batchGet: 5, transactGet: 5, statement: 5, scan: 5 };

const [rows, ...ports] = process.argv.slice(2).map(Number);
const pools = ports.map((port) => new Pool({ host: '127.0.0.1', port, user: 'pair', database: 'postgres' }).on('error', () => {}));
const saves = { begun: 0, acknowledged: 0 };
let freshTable = 'customers';
/** @type {Map<number, number>} The acknowledged `n` of its rows. */
const committed = new Map();
/** @type {DynamoDBDocument} */
let db;
/** @type {Load} */
let load;

class Unprocessed extends Error {
  name = 'Unprocessed';
}

/** PostgreSQL's own outage is not measured, so a failure only chooses the other server. @param {number} id */
async function commit(id) {
  const [pool] = pools;
  try {
    committed.set(id, Number((await pool.query(`UPDATE ${freshTable} SET n = n + 1 WHERE id = $1 RETURNING n`, [id])).rows[0].n));
  } catch {
    if (pool === pools[0]) pools.reverse();
  }
}

/** The SDK leaves this repetition to its caller. @param {any} left @param {(left: any) => Promise<object | undefined>} send */
async function wholeBatch(left, send) {
  for (let tries = 0; tries < BATCH_TRIES_LIMIT; tries += 1) {
    left = await send(left);
    if (Object.keys(left ?? {}).length === 0) return;
    await sleep(100);
  }
  throw new Unprocessed('a batch stays unprocessed');
}

/** @param {string} what @param {unknown[] | undefined} items @param {number} count */
function expectItems(what, items, count) {
  if (items?.length !== count) throw new WrongAnswer(`${what} found ${items?.length} items of ${count}`);
}

/** @param {number} count */
function proposalKeys(count) {
  const first = below(rows - count);
  return Array.from({ length: count }, (_, i) => ({ k: keyOf(first + i) }));
}

/** @type {Record<string, Operation['run']>} */
const OPERATIONS = {
  async fresh(reads) {
    const id = below(rows);
    if (below(2)) await commit(id);
    const least = committed.get(id) ?? 1;
    const { Item } = await db.get({ TableName: freshTable, Key: { id }, ConsistentRead: true });
    if ((Item?.n ?? 0) < least) reads.stale += 1;
  },
  async draft() {
    saves.begun += 1;
    const Key = { id: below(NOTES) };
    await db.update({ TableName: 'notes', Key, UpdateExpression: 'ADD saves :one', ExpressionAttributeValues: { ':one': 1 } });
    saves.acknowledged += 1;
  },
  async cart() {
    const cart = randomUUID();
    const carts = [1, 2, 3].map((line) => ({ PutRequest: { Item: { cart, line } } }));
    await wholeBatch({ carts }, async (RequestItems) => (await db.batchWrite({ RequestItems })).UnprocessedItems);
    await db.delete({ TableName: 'carts', Key: { cart, line: 2 } });
    const whole = { KeyConditionExpression: 'cart = :cart', ExpressionAttributeValues: { ':cart': cart } };
    expectItems('a query', (await db.query({ TableName: 'carts', ConsistentRead: true, ...whole })).Items, 2);
  },
  async batchGet() {
    /** @type {object[]} */
    const items = [];
    await wholeBatch({ proposals: { Keys: proposalKeys(5), ConsistentRead: true } }, async (RequestItems) => {
      const { Responses, UnprocessedKeys } = await db.batchGet({ RequestItems });
      items.push(...(Responses?.proposals ?? []));
      return UnprocessedKeys;
    });
    expectItems('a batch', items, 5);
  },
  async transactGet() {
    const { Responses } = await db.transactGet({ TransactItems: proposalKeys(2).map((Key) => ({ Get: { TableName: 'proposals', Key } })) });
    expectItems('a transaction', Responses?.filter((response) => response.Item), 2);
  },
  async statement() {
    const Statement = 'SELECT n FROM proposals WHERE k = ?';
    expectItems('PartiQL', (await db.executeStatement({ Statement, Parameters: [keyOf(below(rows))], ConsistentRead: true })).Items, 1);
  },
  scan: () => db.scan({ TableName: 'proposals', Segment: below(64), TotalSegments: 64, Limit: 10, ConsistentRead: true }),
};

const operations = Object.keys(SHARES).map((name) => ({ name, run: OPERATIONS[name] }));
const shares = new Weighted(Object.values(SHARES));

obey({
  key: useKey,
  async connect({ client, endpoint }) {
    db = /** @type {DynamoDBDocument} */ (await clientOf(client, endpoint));
  },
  freshTable(name) {
    freshTable = name;
    committed.clear();
  },
  run({ seconds, rate }) {
    load = new Load(() => operations[shares.draw()], seconds);
    return load.open(rate);
  },
  stop: () => load.stop(),
  saves: () => saves,
});
