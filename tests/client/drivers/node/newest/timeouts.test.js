// requestTimeout ends when an answer begins. In the oldest SDK it limits the socket's silence instead.
'use strict';

const assert = require('node:assert/strict');
const diagnostics = require('node:diagnostics_channel');
const { it } = require('node:test');
const { setImmediate: nextTurn } = require('node:timers/promises');
const { eventually, fast, gateway, get, never, slow } = require('../support');

const TIMEOUT_MS = 1_234_567;

// A client with one connection. The test writes the answers' bytes, and decides when the timers of requestTimeout expire.
async function setUp(test, make) {
  const timers = new Map();
  const { setTimeout: set, clearTimeout: clear } = globalThis;
  test.mock.method(globalThis, 'setTimeout', (expire, ms, ...rest) => {
    const timer = set(expire, ms, ...rest);
    if (ms === TIMEOUT_MS) timers.set(timer.unref(), expire);
    return timer;
  });
  test.mock.method(globalThis, 'clearTimeout', (timer) => {
    timers.delete(timer);
    clear(timer);
  });
  let client;
  const note = ({ socket }) => { client = socket; };
  diagnostics.subscribe('net.client.socket', note);
  test.after(() => diagnostics.unsubscribe('net.client.socket', note));
  const fake = await gateway(test);
  const db = make({ ...fake.config, maxAttempts: 1, requestHandler: { requestTimeout: TIMEOUT_MS, throwOnRequestTimeout: true } });
  await db.get(get('a'));
  fake.answer = never;
  return {
    gets: (...ids) => Promise.all(ids.map((id) => db.get(get(id)).then(({ Item }) => Item, ({ name }) => name))),
    expire: () => timers.forEach((expire) => expire()),
    async deliver(text) {
      await eventually(() => fake.requests[1]);
      const { socket } = fake.requests[1];
      socket.write(text);
      await eventually(() => client.destroyed || client.bytesRead === socket.bytesWritten);
      await nextTurn();
    },
  };
}

for (const [name, make] of Object.entries({ 'the SDK': slow, 'the driver': fast })) {
  it(`${name} lets a body outlast requestTimeout`, async (test) => {
    const { gets, expire, deliver } = await setUp(test, make);
    const ends = gets('a');
    await deliver('HTTP/1.1 200 OK\r\nContent-Length: 11\r\n\r\n');
    expire();
    await deliver('{"Item":{}}');
    assert.deepEqual(await ends, [{}]);
  });
}

it('in a bundle, only a call whose line has begun outlasts it', async (test) => {
  const { gets, expire, deliver } = await setUp(test, fast);
  const ends = gets(...'abcdefghijk');
  for (const part of ['HTTP/1.1 200 OK\r\n\r\n1', '0 200 ID 0 {"It']) await deliver(part);
  expire();
  await deliver('em":{}}\n');
  assert.deepEqual(await ends, [...Array(10).fill('TimeoutError'), {}]);
});
