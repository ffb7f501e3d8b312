// The driver's cache.
'use strict';

const assert = require('node:assert/strict');
const { it } = require('node:test');
const { setImmediate: nextTurn } = require('node:timers/promises');
const { NumberValue } = require('@aws-sdk/lib-dynamodb');
const { bust } = require('fastpath-driver');
const { amount, counts, echo, eventually, fast, gateway, get, randomness, refusal, table, times, wallClock } = require('./support');

const HOUR_MS = 3_600_000;

// Gets wait for a shared read, however slow the machine is.
function withoutTimeouts(test) {
  const real = setTimeout;
  test.mock.method(globalThis, 'setTimeout', (callback) => real(callback, HOUR_MS).unref());
}

// `misses(...ids)` gets the items in turn, and returns the ids for which it asked the gateway.
async function cached(test, limits, { patient = true } = {}) {
  if (patient) withoutTimeouts(test);
  const fake = await gateway(test);
  const db = fast({ ...fake.config, maxAttempts: 1 }, { cache: { things: { maxAgeMs: HOUR_MS, ...limits } } });
  async function misses(...ids) {
    const missed = [];
    for (const id of ids) {
      const before = fake.calls.length;
      await db.get(get(id));
      if (fake.calls.length > before) missed.push(id);
    }
    return missed;
  }
  return { fake, db, misses };
}

// Resolves when the next call has arrived, with a function that answers it.
const holdNext = (fake) => new Promise((arrived) => {
  fake.answer = (call) => new Promise((answer) => {
    fake.answer = echo;
    arrived((result = echo(call)) => answer(result));
  });
});

it('gets go on uncached without the pair', async (test) => {
  const { fake, db, misses } = await cached(test);
  fake.answer = (call) => (call.input.ConsistentRead ? refusal('NotFreshException') : echo(call));
  for (const { Item } of await Promise.all([db.get(get('a')), db.get(get('a'))])) assert.deepEqual(Item, { id: 'a' });
  assert.deepEqual(await misses('a', 'a'), ['a', 'a']);
});

it('equal gets share one strong read, and each has its own objects', async (test) => {
  const { fake, db } = await cached(test);
  const take = async () => {
    const { Item } = await db.get(get('a'));
    assert.deepEqual(Item, { id: 'a' });
    Item.id = 'changed';
  };
  await Promise.all(times(5, take));
  await take();
  assert.deepEqual([fake.calls.map((call) => call.input.ConsistentRead), (await counts(db)).cached], [[true], 5]);
});

it('an absent item is kept, but no error', async (test) => {
  const { fake, db, misses } = await cached(test);
  fake.answer = () => refusal('ThrottlingException');
  await Promise.all(times(2, () => assert.rejects(db.get(get('a')), { name: 'ThrottlingException' })));
  fake.answer = () => [200, {}];
  assert.deepEqual([await misses('a', 'a'), (await db.get(get('a'))).Item], [['a'], undefined]);
});

it('consistent reads, projections, capacities and other tables never use it', async (test) => {
  const { fake, db } = await cached(test);
  await db.get(get('a'));
  for (const more of [{ ConsistentRead: true }, { ProjectionExpression: 'id' }, { ReturnConsumedCapacity: 'TOTAL' }, { TableName: 'others' }]) {
    await Promise.all(times(2, () => db.get(get('a', more))));
  }
  assert.equal(fake.calls.length, 9);
});

it('similar keys get their own items', async (test) => {
  const { db } = await cached(test);
  for (const id of [1, '1', 10n ** 30n, 10n ** 30n + 1n, 'YQ==', new Uint8Array([97])]) assert.deepEqual((await db.get(get(id))).Item, { id });
  assert.deepEqual((await db.get({ TableName: 'things', Key: { other: 1 } })).Item, { other: 1 });
});

it('the age counts from the start of the read, also if the clock is set back', async (test) => {
  const [{ fake, db, misses }, advance] = [await cached(test), wallClock(test)];
  const first = db.get(get('a'));
  const answer = await holdNext(fake);
  advance(0.6 * HOUR_MS);
  answer();
  await first;
  advance(-9 * HOUR_MS);
  assert.deepEqual(await misses('a'), []);
  advance(0.6 * HOUR_MS);
  assert.deepEqual(await misses('a', 'a'), ['a']);
});

it('the least recently used item makes room, and one that is too large stays out', async (test) => {
  const { fake, misses } = await cached(test, { maxBytes: 50_000 });
  fake.answer = ({ input }) => [200, { Item: { text: { S: 'x'.repeat(input.Key.id.S === 'L' ? 30_000 : 10_000) } } }];
  assert.deepEqual(await misses(...'abacaLLacb'), [...'abcLLb']);
});

const ONE = { id: NumberValue.from('1.0') };
for (const [name, [evict, missed]] of Object.entries({
  'a put': [(db) => db.put({ TableName: 'things', Item: { more: 2, ...ONE } }), [1]],
  'an update': [(db) => db.update(get(1)), [1]],
  'a batch': [(db) => db.batchWrite({ RequestItems: { things: [{ PutRequest: { Item: ONE } }, { DeleteRequest: { Key: { id: 2 } } }] } }), [1, 2]],
  'a transaction': [(db) => db.transactWrite({ TransactItems: [{ Delete: get(2) }, { Put: { TableName: 'others', Item: ONE } }] }), [2]],
  'a write by ARN': [(db) => db.delete({ TableName: 'arn:aws:dynamodb:local:000000000000:table/things', Key: ONE }), [1, 2, 3]],
  PartiQL: [(db) => db.executeStatement({ Statement: 'x' }), [1, 2, 3]],
  'a SELECT': [(db) => db.executeStatement({ Statement: ' select * from things' }), []],
  'a batch with a statement that writes': [(db) => db.batchExecuteStatement({ Statements: [{ Statement: 'SELECT 1' }, { Statement: 'x' }] }), [1, 2, 3]],
  'a read by the SDK': [(db) => db.get(get(1, { AttributesToGet: ['id'] })), []],
  'bust with keys': [(db) => [{ id: 1 }, { id: { N: '3e0' } }].forEach((key) => bust(db, 'things', key)), [1, 3]],
  'bust without a key': [(db) => bust(db, 'things'), [1, 2, 3]],
  'a new access key': [(db) => Object.assign(db.config, { credentials: async () => ({ accessKeyId: 'B', secretAccessKey: 'b' }) }), [1, 2, 3]],
})) {
  it(`${name} evicts [${missed}]`, async (test) => {
    const { db, misses } = await cached(test);
    await misses(1, 2, 3);
    await evict(db);
    assert.deepEqual(await misses(1, 2, 3), missed);
  });
}

it('a write evicts at its start and at its end, also if it fails', async (test) => {
  const { fake, db, misses } = await cached(test);
  await misses('a');
  const write = db.delete(get('a'));
  const answer = await holdNext(fake);
  assert.deepEqual(await misses('a'), ['a']);
  answer(refusal('InternalServerError', 500));
  await assert.rejects(write);
  assert.deepEqual(await misses('a'), ['a']);
});

it('a read from before a write is neither joined nor kept', async (test) => {
  const { fake, db, misses } = await cached(test);
  const early = db.get(get('a'));
  const answer = await holdNext(fake);
  await db.put({ TableName: 'things', Item: { id: 'a' } });
  assert.deepEqual(await misses('a'), ['a']);
  answer([200, {}]);
  assert.deepEqual([(await early).Item, (await db.get(get('a'))).Item], [undefined, { id: 'a' }]);
});

for (const aborting of [1, 2]) {
  it(`a shared read ends only with its last caller: ${aborting} of 2 abort`, async (test) => {
    const { fake, db, misses } = await cached(test);
    const stops = times(2, () => new AbortController());
    const ends = Promise.all(stops.map(({ signal }) => db.get(get('a'), { abortSignal: signal }).then(({ Item }) => Item.id, ({ name }) => name)));
    const answer = await holdNext(fake);
    for (const stop of stops.slice(0, aborting)) stop.abort();
    if (aborting === 1) answer();
    else await eventually(() => !fake.sockets.size);
    assert.deepEqual([await ends, await misses('a')], aborting === 1 ? [['AbortError', 'a'], []] : [['AbortError', 'AbortError'], ['a']]);
  });
}

it('a read that hangs does not hold the other gets of its item', async (test) => {
  const { fake, db } = await cached(test, {}, { patient: false });
  const first = db.get(get('a'));
  const answer = await holdNext(fake);
  for (let n = 0; n < 2; n += 1) {
    assert.deepEqual((await db.get(get('a'), { abortSignal: AbortSignal.timeout(60_000) })).Item, { id: 'a' });
  }
  answer();
  await first;
  assert.deepEqual(fake.calls.map((call) => call.input.ConsistentRead), [true, true, true]);
});

it('a loop of hits lets the rest of the program run', async (test) => {
  const { db, misses } = await cached(test);
  await misses('a');
  let turned = false;
  void nextTurn().then(() => { turned = true; });
  for (let hits = 0; hits < 1000; hits += 1) await db.get(get('a'));
  assert.ok(turned);
});

it("on a real node, a get shows all of the client's acknowledged writes", async () => {
  const [TableName, random, acknowledged] = [await table({ id: 'N' }), randomness(), [0, 0, 0]];
  const db = fast({}, { cache: { [TableName]: { maxAgeMs: HOUR_MS } } });
  const add = { TableName, UpdateExpression: 'ADD n :n', ExpressionAttributeValues: { ':n': 1 } };
  await Promise.all(times(8, async () => {
    for (let step = 0; step < amount(60, 3000); step += 1) {
      const id = random.below(3);
      const least = acknowledged[id];
      if (random.below(6)) assert.ok(((await db.get({ TableName, Key: { id } })).Item?.n ?? 0) >= least);
      else await db.update({ ...add, Key: { id } }).then(() => { acknowledged[id] += 1; });
    }
  }));
  assert.ok((await counts(db)).cached > 0);
});
