// The readers of fresh_proof_test.py: node fresh_reader.js PORT. It ends when its input closes.
//
// A writer connects to PORT, and sends a line of JSON as soon as PostgreSQL has acknowledged a commit:
//
//   gateway, reads   where to read, and with how many calls
//   owner            the partition key
//   tables, slots    the tables and sort keys whose items the commit has changed
//   control          whether one more call, which is made last, reads from the table without `fresh`
//   states           [{table: [the text of each slot, or null]}]: the owner's items after this commit, and
//                    after each commit that the writer may make before it takes the answer
//
// The answer is a line {outcomes: {'fresh', 'stale' or the reason of a failure: calls}, stale: [descriptions],
// failed: [messages], control: that call's outcome}.
'use strict';

const net = require('node:net');
const readline = require('node:readline');

const { BatchGetItemCommand, GetItemCommand, QueryCommand, TransactGetItemsCommand } = require('@aws-sdk/client-dynamodb');

const { PORTS, client } = require('../../gateway/javascript/support');
const { plainGet } = require('./plain_get');

// A retry would hide a failure.
const gateways = PORTS.map((_, node) => client(node, { maxAttempts: 1, cacheMiddleware: true }));
const plainGets = PORTS.map(plainGet);

const keyOf = (owner, slot) => ({ owner: { N: `${owner}` }, slot: { N: `${slot}` } });
const textOf = (item) => (item ? `${item.version?.N}/${item.author?.N ?? ''}` : null);
const allSlots = (told, table) => told.states[0][table].map((_, slot) => slot);
const found = (told, table, items) =>
  allSlots(told, table).map((slot) => ({ table, slot, item: items.find((item) => item.slot.N === `${slot}`) }));

// Each of these makes one call, and returns [{table, slot, item}].
async function get(db, told, table, slot) {
  const answer = await db.send(new GetItemCommand({ TableName: table, Key: keyOf(told.owner, slot), ConsistentRead: true }));
  return [{ table, slot, item: answer.Item }];
}

async function getPlainly(_, told, table, slot) {
  const answer = await plainGets[told.gateway]({ TableName: table, Key: keyOf(told.owner, slot), ConsistentRead: true });
  return [{ table, slot, item: answer.Item }];
}

async function query(db, told, table) {
  const answer = await db.send(
    new QueryCommand({
      TableName: table,
      KeyConditionExpression: '#owner = :owner',
      ExpressionAttributeNames: { '#owner': 'owner' },
      ExpressionAttributeValues: { ':owner': { N: `${told.owner}` } },
      ConsistentRead: true,
    }),
  );
  return found(told, table, answer.Items);
}

async function batch(db, told) {
  const wish = (table) => ({ Keys: allSlots(told, table).map((slot) => keyOf(told.owner, slot)), ConsistentRead: true });
  const RequestItems = Object.fromEntries(told.tables.map((table) => [table, wish(table)]));
  const answer = await db.send(new BatchGetItemCommand({ RequestItems }));
  if (Object.keys(answer.UnprocessedKeys ?? {}).length) throw Object.assign(new Error(), { name: 'UnprocessedKeys' });
  return told.tables.flatMap((table) => found(told, table, answer.Responses[table] ?? []));
}

async function transact(db, told, _, slot) {
  const TransactItems = told.tables.map((TableName) => ({ Get: { TableName, Key: keyOf(told.owner, slot) } }));
  const answer = await db.send(new TransactGetItemsCommand({ TransactItems }));
  return told.tables.map((table, n) => ({ table, slot, item: answer.Responses[n].Item }));
}

// The length is prime, so that each kind is at times a commit's first read.
const KINDS = [query, batch, transact, get, ...Array(process.env.FASTPATH_FRESH_READS ? 123 : 27).fill(getPlainly)];
let calls = 0;

function reasonOf(error) {
  if (error.name === 'NotFreshException') return /is not fresh \((\w+)\)/.exec(error.message)[1];
  if (error.code) return 'connection';
  return error.name;
}

// A read may see a part of a concurrent commit, so each item is judged alone.
async function readAndJudge(told, n, stale, failed) {
  const kind = KINDS[calls++ % KINDS.length];
  const table = told.tables[n % told.tables.length];
  const slot = told.slots[Math.floor(n / told.tables.length) % told.slots.length];
  let seen;
  try {
    seen = await kind(gateways[told.gateway], told, table, slot);
  } catch (error) {
    failed.push(`${new Date().toISOString()} ${error.message}`);
    return reasonOf(error);
  }
  const wrong = seen.find((each) => !told.states.some((state) => state[each.table][each.slot] === textOf(each.item)));
  if (!wrong) return 'fresh';
  stale.push(`${kind.name} found ${JSON.stringify(wrong)} after ${JSON.stringify(told)}`);
  return 'stale';
}

async function serve(writer, line) {
  const told = JSON.parse(line);
  const outcomes = {};
  const stale = [];
  const failed = [];
  const reads = Array.from({ length: told.reads }, (_, n) => readAndJudge(told, n, stale, failed));
  const control = told.control ? await readAndJudge({ ...told, tables: ['control'] }, 0, [], []) : null;
  for (const outcome of await Promise.all(reads)) outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
  writer.write(`${JSON.stringify({ outcomes, stale, failed, control })}\n`);
}

net
  .createServer({ noDelay: true }, (writer) => readline.createInterface(writer).on('line', (line) => serve(writer, line)))
  .listen(Number(process.argv[2]), '127.0.0.1', () => console.log('ready'));
process.stdin.on('end', () => process.exit()).resume();
