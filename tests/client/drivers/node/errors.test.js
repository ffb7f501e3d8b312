// Refusals, broken connections, timeouts, aborts, credentials and TLS, each beside the SDK.
'use strict';

const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const { getEventListeners, once } = require('node:events');
const fs = require('node:fs');
const https = require('node:https');
const net = require('node:net');
const { it } = require('node:test');
const { ConditionalCheckFailedException } = require('@aws-sdk/client-dynamodb');
const { RELAYED, counts, echo, eventually, fast, gateway, get, listen, never, outcome, refusal, retries, slow, wallClock } = require('./support');

const keyOf = (call) => /Credential=(\w+)/.exec(call.headers.authorization)[1];
const key = (accessKeyId, more) => ({ accessKeyId, secretAccessKey: 'secret', ...more });

async function alike(config, call = (db) => db.get(get('a')), { wording = true } = {}) {
  const db = fast(config);
  const [expected, actual] = [await outcome(call(slow(config))), await outcome(call(db))];
  if (!wording) actual.error.message = expected.error.message;
  assert.deepEqual(actual, expected);
  assert.equal((await counts(db)).sdk, 0);
  return actual;
}

for (const [name, answer] of Object.entries({
  throttling: () => refusal('ThrottlingException'),
  'an unknown error': () => refusal('NotFreshException'),
  'a failure of the server': () => refusal('InternalServerError', 500),
  'a success at the second try': (call) => (call.attempt === 1 ? refusal('ServiceUnavailable', 503) : echo(call)),
  "a proxy's page": () => [502, '<html>Bad Gateway</html>'],
  'a redirection': () => [307, ''],
  'an empty success': () => [200, ''],
  'a success that is no JSON': () => [200, '{"Item'],
  'an unknown member': () => [200, { Item: { a: { N: '1' } }, Novelty: 1 }],
  'an unknown type': () => [200, { Item: { a: { X: '1' } } }],
  'a null': () => [200, { Item: null }],
  'a closed connection': (_, response) => void response.socket.end(),
  'a cut body': (_, response) => void response.socket.end('HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{'),
  'a body that the close ends': (_, response) => void response.socket.end('HTTP/1.0 200 OK\r\n\r\n{"Item":{}}'),
})) {
  it(`${name} has the SDK's outcome and tries`, async (test) => {
    await alike({ ...(await gateway(test, answer)).config, maxAttempts: 2 });
  });
}

it("errors have the SDK's classes, also for callbacks", async (test) => {
  const db = fast((await gateway(test, (call) => (call.id ? refusal('ConditionalCheckFailedException') : echo(call)))).config);
  assert.ok(await new Promise((resolve) => db.delete(get('a'), resolve)) instanceof ConditionalCheckFailedException);
  assert.deepEqual(await new Promise((resolve) => db.get(get('a'), {}, (error, { Item }) => resolve([error, Item]))), [null, { id: 'a' }]);
});

it('unprocessed keys come back as documents', async (test) => {
  const { config } = await gateway(test, ({ input }) => [200, { Responses: {}, UnprocessedKeys: input.RequestItems }]);
  const RequestItems = { things: { Keys: [{ id: 1 }] } };
  assert.deepEqual((await alike(config, (db) => db.batchGet({ RequestItems }))).output.UnprocessedKeys, RequestItems);
});

it('a write whose connection is refused is tried for as long as the strategy says', async (test) => {
  const { port } = new URL((await listen(test, net.createServer())).endpoint);
  const holder = net.connect({ host: '127.0.0.1', port, localAddress: '127.0.0.1' }); // It holds a port on which nobody listens.
  await once(holder, 'connect');
  const advance = wallClock(test);
  const config = { endpoint: `http://127.0.0.1:${holder.localPort}`, retryStrategy: retries(5, () => advance(61_000)) };
  const { error } = await alike(config, (db) => db.delete(get('a')));
  assert.deepEqual([error.code, error.$metadata.attempts], ['ECONNREFUSED', 5]);
});

for (const requestHandler of [{ requestTimeout: 30, throwOnRequestTimeout: true }, { socketTimeout: 30 }]) {
  it(`${Object.keys(requestHandler)[0]} ends a try and closes its connection`, async (test) => {
    const fake = await gateway(test, never);
    const { error } = await alike({ ...fake.config, requestHandler, maxAttempts: 2 }, undefined, { wording: false });
    assert.deepEqual([error.name, error.$metadata.attempts], ['TimeoutError', 2]);
    await eventually(() => !fake.sockets.size);
  });
}

if (!RELAYED) { // The SDK's handler waits on.
  it('connectionTimeout ends a handshake that hangs', async (test) => {
    const { endpoint } = await listen(test, net.createServer(), 'https');
    await assert.rejects(fast({ endpoint, maxAttempts: 1, requestHandler: { connectionTimeout: 20 } }).get(get('a')), { name: 'TimeoutError' });
  });
}

it('an aborted write is not tried again', async (test) => {
  const fake = await gateway(test);
  const { error } = await alike(fake.config, (db) => {
    const stop = new AbortController();
    fake.answer = () => stop.abort('enough');
    return db.delete(get('a'), { abortSignal: stop.signal });
  });
  assert.deepEqual([error.name, fake.calls.length], ['AbortError', 2]);
  await eventually(() => !fake.sockets.size);
});

it('an abort before the first try or between tries sends nothing more', async (test) => {
  const fake = await gateway(test, () => refusal('ThrottlingException'));
  for (const tries of [0, 1]) {
    const stop = new AbortController();
    const call = fast({ ...fake.config, retryStrategy: retries(3, () => stop.abort()) }).delete(get('a'), { abortSignal: stop.signal });
    if (!tries) stop.abort();
    await assert.rejects(call, { name: 'AbortError' });
    assert.equal(fake.calls.length, tries);
  }
});

it('a call leaves no listener on its signal', async (test) => {
  const { signal } = new AbortController();
  await fast((await gateway(test)).config).get(get('a'), { abortSignal: signal });
  assert.deepEqual(getEventListeners(signal, 'abort'), []);
});

it('a wrong clock is corrected', async (test) => {
  const later = new Date(Date.now() + 800 * 86_400_000);
  const { config } = await gateway(test, (call) => {
    const near = call.headers['x-amz-date'].slice(0, 4) >= later.getUTCFullYear() - 1;
    return [...(near ? echo(call) : refusal('InvalidSignatureException')), { date: later.toUTCString() }];
  });
  assert.equal((await alike(config)).output.$metadata.attempts, 2);
});

it('successes also correct the clock, so a drift fails no call', async (test) => {
  const fake = await gateway(test, (call) => [...echo(call), { date: 'Tue, 01 Jun 2100 00:00:00 GMT' }]);
  await alike(fake.config, (db) => db.get(get('a')).then(() => db.get(get('a'))));
  assert.deepEqual(fake.calls.map(({ headers }) => headers['x-amz-date'].startsWith('2100')), [false, true, false, true]);
});

it("a provider's error is the call's, and the next call asks again", async (test) => {
  let broken = true;
  const config = { ...(await gateway(test)).config, credentials: async () => (broken ? Promise.reject(new RangeError('away')) : key('A')) };
  assert.equal((await alike(config)).error.message, 'away');
  const db = fast(config);
  await assert.rejects(db.get(get('a')));
  broken = false;
  await db.get(get('a'));
});

it('new credentials sign the next call, but not the retry of a write that may have run', async (test) => {
  let name = 'A';
  const fake = await gateway(test, (call) => {
    if (call.attempt > 1) return echo(call);
    name += 'A';
    return refusal('InternalServerError', 500);
  });
  const db = fast({ ...fake.config, credentials: async () => key(name, { sessionToken: `t${name}`, expiration: new Date(0) }) });
  await db.delete(get('a'));
  await db.get(get('a'));
  assert.deepEqual(fake.calls.map(keyOf), ['A', 'A', 'AA', 'AAA']);
  assert.equal(fake.calls[3].headers['x-amz-security-token'], 'tAAA');
  db.config.credentials = async () => key('B');
  await db.get(get('a'));
  assert.equal(keyOf(fake.calls[4]), 'B');
});

for (const [what, first, renewal, expected] of [
  ['a throttled write takes a new key', refusal('ThrottlingException'), { accessKeyId: 'B' }, undefined],
  ['a write that may have run takes a new secret', refusal('InternalServerError', 500), { secretAccessKey: 'new' }, undefined],
  ['a write stays unknown if its kept credentials expire', refusal('InternalServerError', 500), { sessionToken: 'new' }, 'InternalServerError'],
]) {
  it(what, async (test) => {
    const fake = await gateway(test, (call) => {
      if (call.attempt === 1) return first;
      return call.headers.authorization === fake.calls[0].headers.authorization ? refusal('UnrecognizedClientException') : echo(call);
    });
    test.mock.method(Date.prototype, 'toISOString', () => '2030-01-01T00:00:00.000Z'); // Only the credentials change a signature.
    const credentials = async () => key('A', { expiration: new Date(0), ...(fake.calls.length ? renewal : {}) });
    const { error } = await outcome(fast({ ...fake.config, credentials, retryStrategy: retries(5) }).delete(get('a')));
    assert.deepEqual([error?.name, fake.calls.length], [expected, 2]);
  });
}

it('short-lived credentials may change whenever they are loaded', async (test) => {
  let count = 0;
  const credentials = async () => key(`A${count++}`, { expiration: new Date(0) });
  await fast({ ...(await gateway(test)).config, credentials }).get(get('a'));
});

it('after a minute a read is tried again, but no write', async (test) => {
  const advance = wallClock(test);
  const fake = await gateway(test, () => refusal('InternalServerError', 500));
  const db = fast({ ...fake.config, retryStrategy: retries(3, () => advance(61_000)) });
  for (const [method, tries] of [['delete', 1], ['get', 3]]) {
    const { error } = await outcome(db[method](get('a')));
    assert.deepEqual([error.name, error.$metadata.attempts, fake.calls.splice(0).length], ['InternalServerError', tries, tries]);
  }
});

it("an endpoint's path stays", async (test) => {
  const fake = await gateway(test);
  await alike({ endpoint: `${fake.config.endpoint}/inner` });
  assert.equal(fake.requests[1].url, fake.requests[0].url);
});

function certificate(name, ...more) {
  execFileSync('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', `/CN=${name}`,
    '-out', `${name}.crt`, '-keyout', `${name}.key`, ...more], { stdio: 'pipe' });
  return { cert: fs.readFileSync(`${name}.crt`), key: fs.readFileSync(`${name}.key`) };
}

it("TLS has the agent's authority and certificate, checks the server's name, and resumes sessions", async (test) => {
  const ca = certificate('ca').cert;
  const own = certificate('node', '-CA', 'ca.crt', '-CAkey', 'ca.key', '-addext', 'subjectAltName=IP:127.0.0.1');
  const fake = await gateway(test, echo, { ...own, ca, requestCert: true });
  const config = (httpsAgent) => ({ ...fake.config, requestHandler: { httpsAgent } });
  assert.match((await alike(config(own))).error.code, /SELF_SIGNED|UNABLE_TO_VERIFY/);
  await assert.rejects(fast(config({ ...own, ca, servername: 'other' })).get(get('a')), { code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
  await assert.rejects(fast(config({ ca, cert: 'nonsense' })).get(get('a')), /PEM/);
  assert.equal(fake.calls.length, 0);
  const id = 'é'.repeat(100_000);
  for (const agent of [{ ...own, ca }, new https.Agent({ ...own, ca })]) {
    assert.deepEqual((await alike(config(agent), (db) => db.get(get(id)))).output.Item, { id });
  }
  fake.answer = (_, { socket }) => [200, { Item: { resumed: { BOOL: socket.isSessionReused() } } }, { connection: 'close' }];
  for (const maxCachedSessions of [0, 1]) {
    const { output } = await alike(config({ ...own, ca, maxCachedSessions }), (db) => db.get(get('a')).then(() => db.get(get('a'))));
    assert.equal(output.Item.resumed, maxCachedSessions > 0);
  }
});

it("TLS to a server without it gives the SDK's error", async (test) => {
  const endpoint = (await gateway(test)).config.endpoint.replace('http', 'https');
  assert.equal((await alike({ endpoint }, undefined, { wording: false })).error.code, 'EPROTO');
});

it("a proxy's page of HTML fails no call of a bundle, also if the SDK cannot read it", async (test) => {
  const fake = await gateway(test);
  const db = fast(fake.config);
  await db.get(get('a'));
  fake.announces = false;
  Object.defineProperty(fake, 'answerBundle', { get: () => fake.requests.length === 2 && [502, '<html>'] });
  await Promise.all([db.delete(get('a')), db.delete(get('b'))]);
  assert.deepEqual(fake.calls.slice(1).map(({ attempt }) => attempt), [1, 1, 2, 2]);
});
