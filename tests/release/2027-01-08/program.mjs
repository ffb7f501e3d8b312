// A program written against the driver for Node.js of 0.6. It uses all its public names and options.
// Do not adapt it: if it fails, users' programs fail too.
//
// usage: program.mjs URL. The gateway has the empty table `users`, and the environment a key for it.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createRequire } from 'node:module';

import { ConditionalCheckFailedException, DynamoDB } from '@aws-sdk/client-dynamodb';
import { DynamoDBDocument } from '@aws-sdk/lib-dynamodb';
import { NotAcceleratedError, TooManyCallsError, accelerate, bust, status } from 'fastpath-driver';

const TableName = 'users';
const ANN = { id: 'ann', visits: 1.5, tags: new Set(['é']), image: new Uint8Array([0, 255]), more: { list: [null, true] } };
const ann = { TableName, Key: { id: 'ann' } };

const plain = () => new DynamoDB({ endpoint: process.argv[2] });
const documents = () => DynamoDBDocument.from(plain());

async function useOperations() {
  const db = documents();
  assert.equal((await status(db)).accelerated, false);
  assert.equal(accelerate(db, { required: true }), db);
  const strong = { TableName, ConsistentRead: true };
  await db.put({ TableName, Item: ANN });
  assert.deepEqual((await db.get({ ...ann, ...strong })).Item, ANN);
  assert.deepEqual((await db.query({ ...strong, KeyConditionExpression: 'id = :id', ExpressionAttributeValues: { ':id': 'ann' } })).Items, [ANN]);
  await assert.rejects(db.put({ TableName, Item: ANN, ConditionExpression: 'attribute_not_exists(id)' }), ConditionalCheckFailedException);
  await db.batchWrite({ RequestItems: { users: [{ PutRequest: { Item: { id: 'bob' } } }] } });
  assert.equal((await db.batchGet({ RequestItems: { users: { Keys: [{ id: 'bob' }], ConsistentRead: true } } })).Responses.users.length, 1);
  await db.transactWrite({ TransactItems: [{ Put: { TableName, Item: { id: 'cy' } } }] });
  assert.equal((await db.transactGet({ TransactItems: [{ Get: { TableName, Key: { id: 'cy' } } }] })).Responses[0].Item.id, 'cy');
  assert.deepEqual((await db.delete({ TableName, Key: { id: 'bob' }, ReturnValues: 'ALL_OLD' })).Attributes, { id: 'bob' });
  assert.equal((await db.scan(strong)).Count, 2);
  assert.equal((await db.executeStatement({ Statement: "SELECT id FROM users WHERE id = 'cy'", ConsistentRead: true })).Items.length, 1);
  const { accelerated, reason, bundles, pending, calls } = await status(db);
  assert.deepEqual([accelerated, reason, bundles, pending, calls.accelerated, calls.sdk, calls.cached], [true, undefined, true, 0, 11, 0, 0]);
}

async function useBundles() {
  for (const bundles of [true, false]) {
    const db = accelerate(plain(), { required: true, bundles });
    const add = { TableName, Key: { id: { S: `sum ${bundles}` } }, UpdateExpression: 'ADD n :one', ExpressionAttributeValues: { ':one': { N: '1' } } };
    const addOne = async () => Number((await db.updateItem({ ...add, ReturnValues: 'ALL_NEW' })).Attributes.n.N);
    const sums = [await addOne(), ...(await Promise.all(Array.from({ length: 31 }, addOne)))];
    assert.deepEqual(sums.sort((a, b) => a - b), Array.from({ length: 32 }, (_, index) => index + 1));
    assert.equal((await status(db)).calls.bundled > 0, bundles);
  }
  const narrow = accelerate(documents(), { maxPending: 1 });
  await narrow.get(ann);
  const [first, second] = await Promise.allSettled([narrow.get(ann), narrow.get(ann)]);
  assert(first.value.Item && second.reason instanceof TooManyCallsError);
}

async function useCacheAndTrace() {
  const calls = [];
  function trace(call) {
    call.traceparent = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01';
    return (outcome) => calls.push({ operation: call.operation, table: call.table, ...outcome });
  }
  const db = accelerate(documents(), { trace, cache: { users: { maxAgeMs: 3_600_000, maxBytes: 1 << 20 }, other: { maxAgeMs: 1 } } });
  for (const evict of [() => {}, () => bust(db, TableName, ann.Key), () => bust(db, TableName)]) {
    evict();
    assert.deepEqual([(await db.get(ann)).Item, (await db.get(ann)).Item], [ANN, ANN]);
  }
  assert.deepEqual(calls.map((call) => call.cached), [false, true, false, true, false, true]);
  assert.equal((await status(db)).calls.cached, 3);
  const [miss, hit] = calls;
  assert.deepEqual([miss.operation, miss.table, miss.error, miss.attempts > 0, typeof miss.requestId, hit.attempts],
    ['GetItem', TableName, undefined, true, 'string', 0]);
  await assert.rejects(db.get({ TableName, Key: { other: 1 } }), (error) => error === calls.at(-1).error);
}

async function useHooks() {
  function hooked() {
    const db = documents();
    db.middlewareStack.add((next) => next, { name: 'audit', step: 'build' });
    return db;
  }
  await assert.rejects(async () => accelerate(hooked(), { required: true }).get(ann), NotAcceleratedError);
  const warned = once(process, 'warning');
  const slow = accelerate(hooked());
  assert((await slow.get(ann)).Item);
  assert.equal((await warned)[0].code, 'FASTPATH_NOT_ACCELERATED');
  assert.match((await status(slow)).reason, /audit/);
  const db = accelerate(hooked(), { required: true, skipMiddleware: ['audit', 'loggerMiddleware', 'send', 'http.request'] });
  assert((await db.get(ann)).Item);
  assert.equal((await status(db)).calls.accelerated, 1);
}

// A document client follows its inner client. Middleware runs, and the call stays accelerated.
async function useInnerClient() {
  const inner = plain();
  const seen = [];
  inner.middlewareStack.add((next, context) => (args) => (seen.push(context.commandName), next(args)), { name: 'audit', step: 'initialize' });
  const db = DynamoDBDocument.from(accelerate(inner, { required: true }));
  assert.deepEqual((await db.get(ann)).Item, ANN);
  assert.deepEqual([seen.length, (await status(inner)).calls.accelerated], [1, 1]);
}

assert.equal(createRequire(import.meta.url)('fastpath-driver').accelerate, accelerate);
await useOperations();
await useBundles();
await useCacheAndTrace();
await useHooks();
await useInnerClient();
