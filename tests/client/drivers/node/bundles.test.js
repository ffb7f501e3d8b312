// When calls share a request, what bounds them, and that a write counts once wherever its answer is cut.
'use strict';

const assert = require('node:assert/strict');
const { setMaxListeners } = require('node:events');
const net = require('node:net');
const { it } = require('node:test');
const { setImmediate: nextTurn } = require('node:timers/promises');
const { DynamoDB } = require('@aws-sdk/client-dynamodb');
const { DynamoDBDocument } = require('@aws-sdk/lib-dynamodb');
const { TooManyCallsError, accelerate, status } = require('fastpath-driver');
const support = require('./support');

const { amount, counts, echo, eventually, fast, gateway, get, listen, never, randomness, refusal, retries, runNode, table, times, wallClock } = support;
const ONE_CONNECTION = { requestHandler: { httpAgent: { maxSockets: 1 } } };

const sizes = (fake) => fake.requests.splice(0).map((request) => request.calls.length).sort((a, b) => b - a);
const holdingSlow = (call) => (call.input.Key.id.S === 'slow' ? never() : echo(call));

async function gets(db, count, padding = '') {
  const ids = times(count, (n) => n + padding);
  assert.deepEqual(await Promise.all(ids.map(async (id) => (await db.get(get(id))).Item.id)), ids);
}

// A gateway, and a client that has seen its announcement.
async function acquainted(test, answer, config, options) {
  const fake = await gateway(test, answer);
  const db = fast({ ...fake.config, ...config }, options);
  await gets(db, 1);
  fake.requests.length = fake.calls.length = 0;
  return [fake, db];
}

it('bundles begin after an announcement of their version', async (test) => {
  const fake = Object.assign(await gateway(test), { announces: false });
  const db = fast(fake.config);
  for (const headers of [{}, { 'fastpath-bundles': '2, 11' }, { 'fastpath-bundles': '2, 1' }]) {
    fake.answer = (call) => [...echo(call), headers];
    await gets(db, 2);
    assert.deepEqual(sizes(fake), [1, 1]);
  }
  assert.equal((await status(db)).bundles, true);
  await gets(db, 3);
  assert.deepEqual([sizes(fake), await counts(db)], [[3], { accelerated: 9, bundled: 3, cached: 0, sdk: 0 }]);
});

it('an option turns them off', async (test) => {
  const [fake, db] = await acquainted(test, echo, {}, { bundles: false });
  await gets(db, 2);
  assert.deepEqual(sizes(fake), [1, 1]);
});

it('bundles keep their limits, reads travel apart from writes, and scans and large calls alone', async (test) => {
  const [fake, db] = await acquainted(test);
  await Promise.all([gets(db, 130), gets(db, 2, 'x'.repeat(20_000)), ...times(3, (n) => db.delete(get(n))), db.scan({ TableName: 'things' })]);
  assert.deepEqual(sizes(fake), [128, 3, 2, 1, 1, 1]);
  await gets(db, 20, '€'.repeat(10_000));
  assert.ok(fake.requests.length < 20 && fake.requests.every(({ body }) => Buffer.byteLength(body) <= 256 << 10));
});

it('a burst waits in the driver, as it does in the SDK', async (test) => {
  const [fake, db] = await acquainted(test);
  const stop = new AbortController();
  setMaxListeners(0, stop.signal);
  fake.answer = never;
  const ends = Promise.allSettled(times(1000, (n) => db.delete(get(n), { abortSignal: stop.signal })));
  await eventually(() => fake.calls.length >= 200);
  stop.abort();
  await ends;
  assert.equal(fake.calls.length, 200);
  fake.answer = echo;
  await gets(db, 450);
});

it('a burst of 12,000 writes is accepted whole', async (test) => {
  const [fake, db] = await acquainted(test);
  await Promise.all(times(12_000, (id) => db.put({ TableName: 'things', Item: { id } })));
  assert.equal(fake.calls.length, 12_000);
});

it('timers that were faked before the import hold no call', async (test) => {
  const { stdout } = await runNode('-e', `
    require('node:timers').setImmediate = require('node:timers/promises').setImmediate = () => new Promise(() => {});
    const client = new (require('@aws-sdk/client-dynamodb').DynamoDB)({ endpoint: '${(await gateway(test)).config.endpoint}' });
    const db = require('fastpath-driver').accelerate(client, { required: true, cache: { things: { maxAgeMs: 1e6 } } });
    (async () => {
      for (let n = 0; n < 300; n += 1) await db.getItem({ TableName: 'things', Key: { id: { S: 'a' } } });
      console.log('done');
    })();`);
  assert.equal(stdout, 'done\n');
});

it('calls with different keys share no bundle', async (test) => {
  const [fake, db] = await acquainted(test);
  await Promise.all(['A', 'B'].map((accessKeyId) => {
    db.config.credentials = async () => ({ accessKeyId, secretAccessKey: 'secret' });
    return gets(db, 2, accessKeyId);
  }));
  for (const { headers, input } of fake.calls) assert.ok(headers.authorization.includes(`Credential=${input.Key.id.S[1]}/`));
});

it('a slow call does not hold its neighbours, and its abort does not fail them', async (test) => {
  let release;
  const released = new Promise((resolve) => { release = resolve; });
  const [fake, db] = await acquainted(test, (call) => (call.input.Key.id.S === 'late' ? released.then(() => echo(call)) : holdingSlow(call)));
  const stop = new AbortController();
  const [held, late] = [db.get(get('slow'), { abortSignal: stop.signal }), db.get(get('late'))];
  await gets(db, 2);
  stop.abort();
  await assert.rejects(held, { name: 'AbortError' });
  release();
  await late;
  assert.deepEqual(sizes(fake), [4]);
  await eventually(() => !fake.sockets.size);
});

for (const [name, announces] of [['SerializationException', false], ['InvalidBundleException', true]]) {
  it(`after ${name} the same tries go singly, and so do all calls for a minute`, async (test) => {
    const advance = wallClock(test);
    const [fake, db] = await acquainted(test, echo, { maxAttempts: 1 });
    Object.assign(fake, { announces, answerBundle: refusal(name) });
    await Promise.all(times(2, (n) => db.delete(get(n))));
    const tries = fake.calls.map(({ id, attempt, json }) => `${id} ${attempt} ${json}`);
    assert.deepEqual(tries.slice(2).sort(), tries.slice(0, 2).sort());
    Object.assign(fake, { announces: true, answerBundle: undefined });
    await gets(db, 1);
    await gets(db, 2);
    assert.deepEqual(sizes(fake), [2, 1, 1, 1, 1, 1]);
    advance(61_000);
    await gets(db, 2);
    assert.deepEqual(sizes(fake), [2]);
  });
}

it('calls that a firewall bars as a bundle pass singly, as retries', async (test) => {
  const [fake, db] = await acquainted(test, echo, { maxAttempts: 1 });
  Object.assign(fake, { announces: false, answerBundle: [403, '<html>'] });
  fake.answer = (call) => (call.input.Key.id.S === 'barred' ? [403, '<html>'] : [...echo(call), { 'fastpath-bundles': '1' }]);
  const ends = await Promise.allSettled(['a', 'barred', 'b'].map((id) => db.delete(get(id))));
  assert.deepEqual(ends.map((end) => end.status), ['fulfilled', 'rejected', 'fulfilled']);
  const tries = (attempt) => fake.calls.filter((call) => call.attempt === attempt).map(({ id, json }) => id + json).sort();
  assert.deepEqual([tries(2), sizes(fake), (await status(db)).bundles], [tries(1), [3, 1, 1, 1], false]);
});

it('any other end of a whole bundle is that of each call', async (test) => {
  const [fake, db] = await acquainted(test, echo, { maxAttempts: 1 });
  for (const [answer, error] of [[refusal('UnrecognizedClientException'), { name: 'UnrecognizedClientException' }],
    [[200, '0 200 ID 0 {}'], { code: 'ECONNRESET' }], [[200, '2 200 ID 0 {}\n'], /invalid line/], [[200, '<html>\n'], /invalid line/]]) {
    fake.answerBundle = answer;
    await Promise.all(times(2, (n) => assert.rejects(db.get(get(n)), error)));
    assert.deepEqual(sizes(fake), [2]);
  }
});

it('while the cluster is silent, calls are limited, and abandoned ones are neither kept nor sent', async (test) => {
  const [fake, db] = await acquainted(test, holdingSlow, ONE_CONNECTION, { maxPending: 101 });
  const start = (method, id) => {
    const stop = new AbortController();
    const ended = assert.rejects(db[method](get(id), { abortSignal: stop.signal }), { name: 'AbortError' });
    return () => stop.abort() ?? ended;
  };
  const freeConnection = start('get', 'slow');
  await eventually(() => fake.calls.length);
  const heaps = [];
  for (let round = 0; round < 6; round += 1) {
    const aborts = times(100, (n) => start('delete', n + 'x'.repeat(50_000)));
    await assert.rejects(db.get(get('more')), TooManyCallsError);
    await nextTurn();
    await Promise.all(aborts.splice(0).map((abort) => abort()));
    await nextTurn();
    global.gc();
    heaps.push(process.memoryUsage().heapUsed);
  }
  assert.ok(heaps[5] - heaps[0] < 12e6, `the later rounds had 25 MB of requests, and the heap was ${heaps}`);
  await freeConnection();
  await gets(db, 1);
  assert.deepEqual([fake.calls.length, (await status(db)).pending], [2, 0]);
});

it('a connection is used again, but not after a freeze; destroy closes it', async (test) => {
  const advance = wallClock(test);
  const fake = await gateway(test);
  const client = new DynamoDB(fake.config);
  const db = accelerate(DynamoDBDocument.from(client), { required: true });
  for (const frozenMs of [0, 0, 31_000]) {
    advance(frozenMs);
    await gets(db, 1);
  }
  assert.deepEqual(fake.requests.map(({ socket }) => socket === fake.requests[0].socket), [true, true, false]);
  client.destroy();
  await eventually(() => !fake.sockets.size);
});

it('forgotten clients keep a limited number of connections', async (test) => {
  const fake = Object.assign(await gateway(test), { announces: false });
  const client = new DynamoDB(fake.config);
  for (let n = 0; n < 6; n += 1) await gets(accelerate(DynamoDBDocument.from(client), { required: true }), 50);
  await eventually(() => fake.sockets.size <= 256);
});

it('an ES module with an idle driver ends, and not before its calls', async (test) => {
  const { stdout } = await runNode('--input-type=module', '-e', `
    import { DynamoDB } from '@aws-sdk/client-dynamodb';
    import { accelerate, status } from 'fastpath-driver';
    const requestHandler = { connectionTimeout: 1e6, requestTimeout: 1e6, socketTimeout: 1e6 };
    const db = accelerate(new DynamoDB({ endpoint: '${(await gateway(test)).config.endpoint}', requestHandler }));
    for (const ids of ['a', 'bc']) await Promise.all([...ids].map((S) => db.getItem({ TableName: 'things', Key: { id: { S } } })));
    console.log((await status(db)).calls.bundled);`);
  assert.equal(stdout, '2\n');
});

// Stands before the real node, and closes the connection once after `left` bytes of answers.
async function cuttingProxy(test) {
  const proxy = { left: Infinity, cuts: 0 };
  return Object.assign(proxy, await listen(test, net.createServer({ noDelay: true }, (caller) => {
    const node = net.connect(new URL(process.env.AWS_ENDPOINT_URL).port, '127.0.0.1').on('error', () => caller.destroy());
    caller.on('close', () => node.destroy()).pipe(node).on('data', (bytes) => {
      caller.write(bytes.subarray(0, proxy.left));
      proxy.left -= bytes.length;
      if (proxy.left >= 0) return;
      Object.assign(proxy, { left: Infinity, cuts: proxy.cuts + 1 });
      node.destroy();
      caller.end();
    });
  })));
}

for (const together of [1, 3]) {
  it(`${together} writes at a time count once, wherever their answer is cut`, async (test) => {
    const [TableName, proxy, random] = [await table({ id: 'N' }), await cuttingProxy(test), randomness()];
    const db = fast({ endpoint: proxy.endpoint, retryStrategy: retries(1000) });
    const add = (id) => ({ TableName, Key: { id }, UpdateExpression: 'ADD n :n', ExpressionAttributeValues: { ':n': 1 } });
    await db.get({ TableName, Key: { id: 0 } });
    let rounds = 0;
    for (let at = 0; proxy.cuts === rounds; at += 1 + random.below(amount(25, 1))) {
      proxy.left = at;
      rounds += 1;
      await Promise.all(times(together, async (id) => {
        if (id === 2) await db.transactWrite({ TransactItems: [{ Update: add(id) }] });
        else assert.equal((await db.update({ ...add(id), ReturnValues: 'ALL_NEW' })).Attributes.n, rounds);
      }));
    }
    test.diagnostic(`${proxy.cuts} cuts`);
    assert.deepEqual((await db.scan({ TableName, ConsistentRead: true })).Items.map(({ n }) => n), times(together, () => rounds));
    assert.deepEqual([proxy.cuts > 5, (await counts(db)).bundled > 0], [true, together > 1]);
  });
}
