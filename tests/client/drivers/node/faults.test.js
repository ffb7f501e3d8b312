// Under bursts and broken connections, the driver fails no more calls than the SDK, and each write counts once.
'use strict';

const assert = require('node:assert/strict');
const http = require('node:http');
const { buffer } = require('node:stream/consumers');
const { it } = require('node:test');
const { amount, counts, eventually, fast, gateway, get, listen, never, refusal, retries, slow, table, times, wallClock } = require('./support');

const CALLS = 100;

const failures = async (calls) => (await Promise.allSettled(calls)).filter(({ status }) => status === 'rejected').length;

// Stands before the real node. `proxy.fault(response)` may spoil an answer, after the node has run its request.
async function faultyProxy(test) {
  const proxy = { fault: () => false };
  const agent = new http.Agent({ keepAlive: true });
  test.after(() => agent.destroy());
  return Object.assign(proxy, await listen(test, http.createServer((request, response) => {
    request.pipe(http.request(process.env.AWS_ENDPOINT_URL, { agent, method: 'POST', headers: request.headers }, async (answer) => {
      const body = await buffer(answer).catch(never);
      if (!proxy.fault(response)) response.writeHead(answer.statusCode, answer.headers).end(body);
    }).on('error', () => response.destroy()));
  })));
}

const FAULTS = {
  'a reset': (response) => response.socket.resetAndDestroy(),
  "a proxy's 502": (response) => response.writeHead(502).end('{}'),
  "a proxy's 503": (response) => response.writeHead(503).end('{}'),
  "a proxy's reload": (_, proxy) => proxy.sockets.forEach((socket) => socket.destroy()),
};
for (const [name, fault] of Object.entries(FAULTS)) {
  it(`${name} fails none of ${CALLS} writes`, async (test) => {
    for (const make of amount([fast], [slow, fast])) {
      const [TableName, proxy] = [await table({ id: 'N' }), await faultyProxy(test)];
      const db = make({ endpoint: proxy.endpoint, maxAttempts: 10 });
      await db.get({ TableName, Key: { id: 0 } });
      proxy.fault = (response) => {
        proxy.fault = () => false;
        fault(response, proxy);
        return true;
      };
      const failed = await failures(times(CALLS, (id) => db.update({
        TableName, Key: { id }, UpdateExpression: 'ADD n :n', ExpressionAttributeValues: { ':n': 1 },
      })));
      test.diagnostic(`${make.name}: ${failed} failed`);
      if (make === slow) continue;
      const { Items } = await slow({ maxAttempts: 10 }).scan({ TableName, ConsistentRead: true });
      assert.deepEqual([failed, Items.map(({ n }) => n)], [0, times(CALLS, () => 1)]);
    }
  });
}

// Returns a gateway, a client that sends bundles, and a function that tells the quota of its retries.
async function withQuota(test, config) {
  const fake = await gateway(test);
  const strategy = await slow(config).config.retryStrategy(); // The oldest SDK would make a new one for each call.
  const db = fast({ ...fake.config, ...config, retryStrategy: strategy });
  await eventually(async () => !await failures([db.get(get('a'))]));
  return [fake, db, () => (strategy.standardRetryStrategy ?? strategy).getCapacity()];
}

for (const retryMode of ['standard', 'adaptive']) {
  it(`${retryMode} retries: a failed bundle costs one retry, but a failed line its own`, async (test) => {
    const [fake, db, quota] = await withQuota(test, { retryMode, maxAttempts: 2 });
    async function costOf(count) {
      const before = quota();
      assert.equal(await failures(times(count, (n) => db.get(get(n)))), count);
      assert.deepEqual(fake.calls.splice(0).map(({ attempt }) => attempt).filter((attempt) => attempt > 1), times(count, () => 2));
      return before - quota();
    }
    fake.answer = () => refusal('ServiceUnavailable', 503);
    const one = await costOf(1);
    assert.deepEqual([one > 0, await costOf(3)], [true, 3 * one]);
    fake.answerBundle = fake.answer();
    assert.equal(await costOf(CALLS), one);
  });
}

it('a bundle is not tried again once the quota is used up', async (test) => {
  const [fake, db] = await withQuota(test, { maxAttempts: 2 });
  fake.answer = () => refusal('ServiceUnavailable', 503);
  await failures(times(CALLS, (n) => db.get(get(n))));
  Object.assign(fake, { answerBundle: fake.answer(), calls: [] });
  assert.deepEqual([await failures(times(5, (n) => db.get(get(n)))), fake.calls.length], [5, 5]);
});

it('calls that time out in one bundle cost one retry', async (test) => {
  const [fake, db, quota] = await withQuota(test, { maxAttempts: 2, requestHandler: { requestTimeout: 500, throwOnRequestTimeout: true } });
  fake.answer = never;
  const before = quota();
  await failures(times(CALLS, (n) => db.get(get(n))));
  assert.ok(before > quota() && before - quota() < CALLS, `the quota fell from ${before} to ${quota()}`);
});

it("a write's retry does not leave the agent's queue after its minute", async (test) => {
  const [fake, advance, stop] = [await gateway(test), wallClock(test), new AbortController()];
  let blocker;
  fake.answer = ({ operation }) => (operation === 'DeleteItem' ? refusal('InternalServerError', 500) : never());
  const httpAgent = new (class extends http.Agent {})({ maxSockets: 1 });
  const retryStrategy = retries(3, async () => {
    blocker ??= slow({ ...fake.config, requestHandler: { httpAgent } }).get(get('a'), { abortSignal: stop.signal }).catch(() => {});
    await eventually(() => fake.calls.length === 2);
    advance(59_000);
  });
  await assert.rejects(fast({ ...fake.config, requestHandler: { httpAgent }, retryStrategy }).delete(get('a')));
  stop.abort();
  await blocker;
  fake.answer = () => [200, {}];
  await slow({ ...fake.config, requestHandler: { httpAgent } }).get(get('a'));
  assert.deepEqual(fake.calls.map(({ operation }) => operation), ['DeleteItem', 'GetItem', 'GetItem']);
});

it('concurrent queries with large pages fail no more often than in the SDK', async (test) => {
  const TableName = await table({ p: 'S', s: 'N' });
  for (let s = 0; s < 4; s += 1) await slow({ maxAttempts: 10 }).put({ TableName, Item: { p: 'a', s, text: 'x'.repeat(250_000) } });
  const query = { TableName, ConsistentRead: true, KeyConditionExpression: 'p = :p', ExpressionAttributeValues: { ':p': 'a' } };
  const failed = [];
  for (const db of [slow(), fast()]) {
    await db.query(query);
    failed.push(await failures(times(amount(20, 400), async () => assert.equal((await db.query(query)).Count, 4))));
    test.diagnostic(`${failed.at(-1)} failed, ${JSON.stringify(await counts(db))}`);
  }
  assert.ok(failed[1] <= failed[0]);
});
