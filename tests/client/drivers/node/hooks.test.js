// A program's own code never vanishes: the driver runs it, or its calls go to the SDK and the driver says why.
'use strict';

const assert = require('node:assert/strict');
const { AsyncLocalStorage } = require('node:async_hooks');
const crypto = require('node:crypto');
const http = require('node:http');
const { it } = require('node:test');
const { DynamoDB, GetItemCommand } = require('@aws-sdk/client-dynamodb');
const { DeleteCommand, DynamoDBDocument, GetCommand, NumberValue } = require('@aws-sdk/lib-dynamodb');
const { NotAcceleratedError, accelerate, bust, status } = require('fastpath-driver');
const { counts, echo, eventually, fast, gateway, get, outcome, refusal, slow, times } = require('./support');

const noting = (note) => (next) => (args) => {
  note();
  return next(args);
};

function warningsOf(test) {
  const { mock } = test.mock.method(process, 'emitWarning', () => {});
  return () => mock.calls.filter((call) => call.arguments[1]?.code?.startsWith('FASTPATH')).map((call) => call.arguments[0]);
}

function wrap(test, owner, name, note) {
  const [original, wasOwn] = [owner[name], Object.hasOwn(owner, name)];
  owner[name] = function wrapper(...args) {
    note();
    return original.apply(this, args);
  };
  test.after(() => (wasOwn ? Object.assign(owner, { [name]: original }) : delete owner[name]));
}

async function assertFallsBack(db, reason, warnings) {
  const before = await counts(db);
  for (const id of 'ab') assert.deepEqual((await db.get(get(id))).Item, { id });
  const after = await status(db);
  assert.match(after.reason, reason);
  assert.deepEqual([after.accelerated, after.calls], [false, { ...before, sdk: before.sdk + 2 }]);
  assert.deepEqual(warnings(), [`This DynamoDB client is not accelerated: ${after.reason}`]);
}

for (const [name, change] of Object.entries({
  'middleware on the input': (db, note) => db.middlewareStack.add((next, { commandName }) => async (args) => {
    const result = await next({ ...args, input: { ...args.input, TableName: 'others' } });
    note(commandName, result.output.Item, result.response.statusCode);
    return result;
  }, { name: 'rename' }),
  'middleware that answers by itself': (db, note) => db.middlewareStack.add((next) => (args) => {
    note();
    return args.input.Key.id === 'b' ? { output: { Item: 'mocked' } } : next(args);
  }),
  'middleware on typed values': (db, note) => db.middlewareStack.addRelativeTo((next) => (args) => note(args.input.Key) ?? next(args),
    { name: 'typed', relation: 'after', toMiddleware: 'DocumentMarshall' }),
  'middleware that reads the request': (db, note) => db.middlewareStack.add((next, context) => (args) => {
    const { headers, hostname, body } = args.request;
    note(headers['x-amz-target'], headers['content-length'], hostname, JSON.parse(Buffer.from(body)), context.endpointV2.url.hostname);
    return next(args);
  }, { step: 'build' }),
  'middleware that repeats the request': (db, note) => db.middlewareStack.add((next) => (args) => next(args).then(() => note() ?? next(args)), { step: 'build' }),
  'a logger': (db, note) => Object.assign(db.config, { logger: { info: ({ commandName, input, output }) => note(commandName, input, output) } }),
  'a wrapper of send': (db, note, test) => wrap(test, db, 'send', note),
  'an agent of its own': (db, note) => db.config.requestHandler.updateHttpClientConfig('httpAgent', new (class extends http.Agent {
    addRequest(...args) { return note() ?? super.addRequest(...args); }
  })()),
})) {
  it(`${name} runs as in the SDK, and the calls are accelerated`, async (test) => {
    async function play(before, after) {
      const [fake, seen] = [await gateway(test), []];
      const db = before(slow(fake.config));
      change(db, (...args) => void seen.push(structuredClone(args)), test);
      after(db);
      const ends = [await outcome(db.get(get('a'))), await outcome(db.get(get('b'))), await outcome(db.get(get('c', { AttributesToGet: ['id'] })))];
      return [{ ends, seen, sent: fake.calls.map(({ input }) => input) }, await counts(db)];
    }
    const [same, required] = [(db) => db, (db) => accelerate(db, { required: true })];
    const [expected] = await play(same, same);
    assert.ok(expected.seen.length >= 3);
    for (const [actual, { accelerated, sdk }] of [await play(required, same), await play(same, required)]) {
      assert.deepEqual([actual, accelerated > 0, sdk], [expected, true, 1]);
    }
  });
}

it('trace headers and a user agent from middleware reach the server', async (test) => {
  const fake = await gateway(test);
  const db = fast(fake.config);
  db.middlewareStack.addRelativeTo((next) => (args) => {
    args.request.headers['x-amzn-trace-id'] = `Root=${args.input.Key.id.S}`;
    args.request.headers['user-agent'] += ' shop/1';
    return next(args);
  }, { relation: 'after', toMiddleware: 'getUserAgentMiddleware' });
  await db.get(get('a'));
  await Promise.all([db.get(get('b')), db.get(get('c'))]);
  assert.deepEqual(fake.calls.map((call) => call.trace ?? call.headers['x-amzn-trace-id']), ['Root=a', 'b', 'c']);
  for (const { headers } of fake.calls) assert.match(headers['user-agent'], /^aws-sdk-js.* shop\/1 fastpath-driver$/);
});

it('credentials that middleware sets sign its call', async (test) => {
  const fake = await gateway(test);
  const db = fast(fake.config);
  const credentials = async () => ({ accessKeyId: 'B', secretAccessKey: 'b' });
  db.middlewareStack.add(noting(() => Object.assign(db.config, { credentials })), { step: 'build' });
  await db.get(get('a'));
  assert.match(fake.calls[0].headers.authorization, /Credential=B\//);
});

for (const [part, change, arrived] of [
  ['header tenant', ({ headers }) => Object.assign(headers, { tenant: 'a' }), ({ calls }) => /SignedHeaders=.*tenant/.test(calls[0].headers.authorization)],
  ['body', (request) => Object.assign(request, { body: Buffer.from(request.body).toString().replace('things', 'others') }), ({ body }) => /others/.test(body)],
  ['address', (request) => Object.assign(request, { path: '/inner' }), ({ url }) => url === '/inner'],
  ['signer', (_, context) => Object.assign(context.__smithy_context.selectedHttpAuthScheme, { signer: { sign: async (request) => request } }),
    ({ calls }) => !calls[0].headers.authorization],
]) {
  it(`middleware that changes the ${part} runs once, and the SDK takes over`, async (test) => {
    const [fake, warnings, hook] = [await gateway(test), warningsOf(test), test.mock.fn(change)];
    const client = new DynamoDB(fake.config);
    client.middlewareStack.add((next, context) => (args) => hook(args.request, context) && next(args), { step: 'build' });
    await assert.rejects(accelerate(DynamoDBDocument.from(client), { required: true }).delete(get('a')), NotAcceleratedError);
    await assertFallsBack(accelerate(DynamoDBDocument.from(client)), new RegExp(`changes the request's ${part}`), warnings);
    assert.deepEqual([hook.mock.callCount(), fake.requests.map(arrived)], [3, [true, true]]);
  });
}

for (const [owner, name, sizes] of [[http, 'request', [1, 3]], [http.Agent.prototype, 'addRequest', [1, 1, 1, 1]]]) {
  it(`a hook in ${name} sees requests of ${sizes} calls in their context, whatever is skipped`, async (test) => {
    const [fake, context, seen] = [await gateway(test), new AsyncLocalStorage(), []];
    const db = fast(fake.config, { skipMiddleware: ['send', 'http.request'] });
    if (owner === http) wrap(test, owner, name, () => {}); // Newer SDKs keep the function that they first found.
    wrap(test, ...(owner === http ? [http.ClientRequest.prototype, 'end'] : [owner, name]), () => seen.push(context.getStore()));
    await context.run('first', () => db.get(get('a')));
    await Promise.all(times(3, (n) => context.run(n, () => db.get(get(n)))));
    assert.deepEqual([fake.requests.map(({ calls }) => calls.length), seen], [sizes, ['first', 0, 1, 2].slice(0, sizes.length)]);
  });
}

for (const [library, marks] of Object.entries({ 'jest and vitest': { mock: {} }, sinon: { isSinonProxy: true } })) {
  it(`a spy of ${library} in request sees each call alone`, async (test) => {
    const fake = await gateway(test);
    const db = fast(fake.config);
    wrap(test, http, 'request', () => {});
    Object.assign(http.request, marks);
    await db.get(get('a'));
    await Promise.all(times(2, (n) => db.delete(get(n))));
    assert.deepEqual(fake.requests.map(({ calls }) => calls.length), [1, 1, 1]);
  });
}

it('writes keep their own ids when a test fixes randomUUID', async (test) => {
  const fake = await gateway(test);
  const db = fast(fake.config);
  test.mock.method(crypto, 'randomUUID', () => 'fixed');
  await Promise.all(times(300, () => db.transactWrite({ TransactItems: [{ Delete: get('a') }] })));
  const ids = fake.calls.flatMap(({ id, input }) => [id, input.ClientRequestToken]);
  assert.equal(new Set(ids).size, 600);
  for (const id of ids) assert.match(id, /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/);
});

it('no option bypasses a mock of send', async (test) => {
  const fake = await gateway(test);
  const db = fast(fake.config, { skipMiddleware: ['send', 'http.request'] });
  test.mock.method(DynamoDBDocument.prototype, 'send', async () => 'mocked');
  assert.deepEqual([await db.delete(get('a')), fake.calls], ['mocked', []]);
});

it("a test's mock of the client is returned as it is", async (test) => {
  const warnings = warningsOf(test);
  for (const mock of [undefined, {}, { send() {} }, { get() {}, config: { serviceId: 'DynamoDB' } }]) {
    assert.equal(accelerate(mock, { required: true, cache: { things: { maxAgeMs: 1 } } }), mock);
    bust(mock, 'things');
    assert.match((await status(mock)).reason, /mock/);
  }
  assert.equal(warnings().length, 1);
});

it('document clients follow their inner client, whether they are older or newer', async (test) => {
  const client = new DynamoDB((await gateway(test)).config);
  const older = DynamoDBDocument.from(client);
  const newer = DynamoDBDocument.from(accelerate(client, { required: true }));
  const own = accelerate(DynamoDBDocument.from(client), { bundles: false });
  for (const db of [older, newer, own]) assert.deepEqual((await db.get(get('a'))).Item, { id: 'a' });
  assert.deepEqual(await Promise.all([client, older, newer, own].map(async (db) => (await counts(db)).accelerated)), [2, 2, 2, 1]);
});

it("without options, accelerate() leaves a document client its inner client's", async (test) => {
  const client = accelerate(new DynamoDB((await gateway(test)).config), { required: true, cache: { things: { maxAgeMs: 1e6 } } });
  const db = accelerate(DynamoDBDocument.from(client));
  for (const operation of ['get', 'get', 'delete', 'get']) await db[operation](get('a'));
  for (const each of [client, db]) assert.deepEqual(await counts(each), { accelerated: 4, bundled: 0, cached: 1, sdk: 0 });
  assert.throws(() => accelerate(db, {}), /already accelerated/);
  db.middlewareStack.add((next) => next, { step: 'deserialize' });
  await assert.rejects(db.get(get('a')), NotAcceleratedError);
});

const CACHED = { cache: { things: { maxAgeMs: 1e6 } } };
for (const [name, outerOf] of Object.entries({
  'no options': (client) => accelerate(DynamoDBDocument.from(accelerate(client, CACHED))),
  'its own options': (client) => accelerate(DynamoDBDocument.from(accelerate(client, CACHED)), { bundles: false }),
  'its own cache': (client) => accelerate(DynamoDBDocument.from(accelerate(client, CACHED)), CACHED),
  'the earlier accelerate()': (client) => [accelerate(DynamoDBDocument.from(client)), accelerate(client, CACHED)][0],
})) {
  it(`the writes of a document client with ${name} evict from its inner client's cache`, async (test) => {
    const client = new DynamoDB((await gateway(test)).config);
    const db = outerOf(client);
    const isHit = async (S) => (await client.getItem(get({ S }))).$metadata.attempts === 0;
    const hits = async () => [await isHit('a'), await isHit('b')];
    await hits();
    await db.delete(get('a'));
    assert.deepEqual(await hits(), [false, true]);
    await db.executeStatement({ Statement: 'x' });
    assert.deepEqual(await hits(), [false, false]);
  });
}

it('a stack that the program joins with another keeps the middleware of both', async (test) => {
  const [db, note] = [fast((await gateway(test)).config), test.mock.fn()];
  const { middlewareStack: more } = new GetCommand({});
  more.add(noting(note));
  db.middlewareStack = db.middlewareStack.concat(more);
  await db.get(get('a'));
  assert.deepEqual([note.mock.callCount(), (await status(db)).accelerated], [1, false]);
});

it('cacheMiddleware keeps no call from the driver', async (test) => {
  const client = new DynamoDB({ ...(await gateway(test)).config, cacheMiddleware: true });
  const read = async (S) => assert.deepEqual((await client.getItem({ TableName: 'things', Key: { id: { S } } })).Item, { id: { S } });
  await read('a');
  accelerate(client, { required: true });
  await Promise.all([...'bcd'].map(read));
  assert.equal((await counts(client)).accelerated, 3);
});

for (const [reason, change] of [
  [/"sign" runs for each try/, (db, note) => db.middlewareStack.add(noting(note), { name: 'sign', step: 'finalizeRequest' })],
  [/without a name/, (db, note) => db.middlewareStack.use({ applyToStack: (stack) => stack.add(noting(note), { step: 'deserialize' }) })],
  [/"audit" works on the HTTP request/, (db, note) => db.middlewareStack.add(noting(note), { name: 'audit', step: 'build' })],
  [/"beside"/, (db, note) => db.middlewareStack.addRelativeTo(noting(note), { name: 'beside', relation: 'after', toMiddleware: 'endpointV2Middleware' })],
  [/was replaced/, (db, note) => db.middlewareStack.add(noting(note), { name: 'loggerMiddleware', override: true })],
  [/"getUserAgentMiddleware" was replaced/, (db, note) => db.middlewareStack.add(noting(note),
    { name: 'getUserAgentMiddleware', step: 'build', priority: 'low', override: true })],
  [/endpointProvider/, (db, note, test) => wrap(test, db.config, 'endpointProvider', note)],
  [/own signer/, (db, note, test) => wrap(test, db.config, 'signer', note)],
  [/requestHandler/, (db, note, test) => wrap(test, db.config.requestHandler, 'handle', note)],
  // Older SDKs have no object for the protocol.
  ...(slow().config.protocol ? [[/serializeRequest/, (db, note, test) => wrap(test, db.config.protocol, 'serializeRequest', note)]] : []),
]) {
  for (const late of [false, true]) {
    it(`${reason.source}: a hook from ${late ? 'after' : 'before'} accelerate() runs`, async (test) => {
      const [db, note, warnings] = [slow((await gateway(test)).config), test.mock.fn(), warningsOf(test)];
      if (late) await accelerate(db).get(get('a'));
      change(db, note, test);
      if (!late) assert.throws(() => accelerate(db, { required: true }), NotAcceleratedError);
      await assertFallsBack(accelerate(db), reason, warnings);
      assert.ok(note.mock.callCount() >= 2);
    });
  }
}

function signing(config, sign) {
  const db = slow(config);
  db.config.httpAuthSchemes[0].signer = { sign };
  return db;
}

for (const [reason, make] of [
  [/signs requests/, (config) => signing(config, async (request) => request)],
  [/header x-own/, (config) => signing(config, async (request) => Object.assign(request.headers, { 'x-own': '1' }) && request)],
  [/own signer/, (config) => slow({ ...config, signer: { sign: async (...args) => (await slow(config).config.signer()).sign(...args) } })],
  [/no header host/, (config) => {
    const db = slow(config);
    db.middlewareStack.remove('hostHeaderMiddleware');
    return db;
  }],
  [/SDK has changed/, (config) => {
    const db = slow(config);
    delete db.config.endpointDiscoveryCommandCtor;
    return db;
  }],
]) {
  it(`${reason.source}: the client falls back, or fails if the driver is required`, async (test) => {
    const [fake, warnings] = [await gateway(test), warningsOf(test)];
    const db = make(fake.config, test);
    await assert.rejects(async () => accelerate(DynamoDBDocument.from(db), { required: true }).get(get('a')), NotAcceleratedError);
    assert.equal(fake.calls.length, 0);
    await assertFallsBack(accelerate(db), reason, warnings);
  });
}

for (const [name, place] of Object.entries({
  "the signer's sign": (db) => [db.config.httpAuthSchemes[0].signer, 'sign'],
  "the agent's addRequest": (db) => [db.config.requestHandler.httpHandlerConfigs().httpAgent, 'addRequest'],
  'createConnection of all agents': () => [http.Agent.prototype, 'createConnection'],
})) {
  it(`a later mock of ${name} runs`, async (test) => {
    const fake = await gateway(test);
    warningsOf(test);
    const db = accelerate(slow({ ...fake.config, requestHandler: { httpAgent: new http.Agent() } }));
    await db.get(get('a'));
    wrap(test, ...place(db), () => assert.fail('mocked'));
    await assert.rejects(db.delete(get('a')), /mocked/);
    assert.equal(fake.calls.length, 1);
  });
}

it("unfit credentials give the SDK's error, and only while they last", async (test) => {
  const [fake, good] = [await gateway(test), { accessKeyId: 'a', secretAccessKey: 'a' }];
  let key;
  const config = { ...fake.config, credentials: async () => ({ ...key, expiration: new Date(Date.now() + 60_000) }) };
  const [expected, db, warnings] = [slow(config), accelerate(slow(config)), warningsOf(test)];
  for (key of [{}, good, {}, { ...good, sessionToken: 'a\nb' }, good]) {
    assert.deepEqual(await outcome(db.get(get('a'))), await outcome(expected.get(get('a'))));
    assert.match((await status(db)).reason ?? 'none', key === good ? /none/ : /^its credentials/);
  }
  assert.deepEqual([(await counts(db)).accelerated, warnings().length], [2, 1]);
});

it("the reason does not blame the SDK's version for an error of Node.js", async (test) => {
  const sign = async () => new URL('nonsense');
  assert.equal((await status(accelerate(signing((await gateway(test)).config, sign)))).reason, 'Invalid URL');
});

it('status tells of a replaced stack, and accelerate() takes the new one', async (test) => {
  const db = fast((await gateway(test)).config);
  db.middlewareStack = db.middlewareStack.clone();
  assert.match((await status(db)).reason, /middlewareStack was replaced/);
  await accelerate(db, { required: true }).get(get('a'));
  assert.equal((await counts(db)).accelerated, 1);
});

it("bust() empties every cache if it gets no table's name", async (test) => {
  const db = fast((await gateway(test)).config, CACHED);
  await db.get(get('a'));
  bust(db, get('a'));
  assert.equal((await db.get(get('a'))).$metadata.attempts, 1);
});

it('an SDK whose commands have new middleware falls back', async (test) => {
  const [db, warnings] = [accelerate(slow((await gateway(test)).config)), warningsOf(test)];
  const { resolveMiddleware } = GetItemCommand.prototype;
  test.mock.method(Object.getPrototypeOf(GetItemCommand.prototype), 'resolveMiddleware', function withMore(...args) {
    this.middlewareStack.add((next) => next, { name: 'compression', override: true });
    return resolveMiddleware.apply(this, args);
  });
  await assertFallsBack(db, /"compression"/, warnings);
});

it('an endpoint that changes is followed by the SDK', async (test) => {
  const [first, second, warnings] = [await gateway(test), await gateway(test), warningsOf(test)];
  let { endpoint } = first.config;
  const db = accelerate(slow({ endpoint: async () => ({ url: new URL(endpoint) }) }));
  await db.get(get('a'));
  ({ endpoint } = second.config);
  await assertFallsBack(db, /endpoint changes/, warnings);
  assert.deepEqual([(await counts(db)).accelerated, second.calls.length], [1, 2]);
});

it('calls that start together reach the endpoints of their own tenants', async (test) => {
  const [fakes, tenant] = [[await gateway(test), await gateway(test)], new AsyncLocalStorage()];
  warningsOf(test);
  const db = accelerate(slow({ endpoint: async () => ({ url: new URL(tenant.getStore().config.endpoint) }) }));
  await Promise.all(fakes.map((fake, id) => tenant.run(fake, () => db.delete(get(id)))));
  assert.deepEqual(fakes.map(({ calls }) => calls.map(({ input }) => input.Key.id.N)), [['0'], ['1']]);
});

for (const [place, reason] of [
  [{ name: 'stub', step: 'initialize' }],
  [{ name: 'stub', step: 'build' }],
  [{ name: 'loggerMiddleware', override: true }],
  [{ name: 'stub', relation: 'after', toMiddleware: 'endpointV2Middleware' }, /"stub" takes part/],
  [{ name: 'stub', step: 'finalizeRequest' }, /"stub" runs for each try/],
  [{ name: 'stub', step: 'deserialize' }, /"stub" runs for each try/],
  [{ name: 'getUserAgentMiddleware', step: 'build', priority: 'low', override: true }, /was replaced/],
]) {
  it(`skipMiddleware bypasses no mock at ${Object.values(place)}, and ${reason ? 'the SDK' : 'the driver'} serves`, async (test) => {
    const [fake, warnings] = [await gateway(test), warningsOf(test)];
    const db = slow(fake.config);
    const stub = (next, { commandName }) => (commandName === 'DeleteItemCommand' ? () => Promise.reject(new Error('mocked')) : next);
    db.middlewareStack[place.relation ? 'addRelativeTo' : 'add'](stub, place);
    accelerate(db, { required: true, skipMiddleware: [place.name] });
    await assert.rejects(db.delete(get('a')), /mocked/);
    assert.deepEqual(fake.calls, []);
    if (reason) return assertFallsBack(db, reason, warnings);
    await db.get(get('a'));
    const { accelerated, calls } = await status(db);
    return assert.deepEqual([accelerated, calls.accelerated, calls.sdk, warnings()], [true, 1, 0, []]);
  });
}

it('middleware in skipMiddleware may change the request, which the SDK then sends', async (test) => {
  const [fake, warnings] = [await gateway(test), warningsOf(test)];
  const db = fast(fake.config, { skipMiddleware: ['tenant'] });
  db.middlewareStack.add((next) => (args) => Object.assign(args.request.headers, { tenant: 'a' }) && next(args), { name: 'tenant', step: 'build' });
  await assertFallsBack(db, /header tenant/, warnings);
  assert.deepEqual(fake.calls.map(({ headers }) => headers.tenant), ['a', 'a']);
});

it('skipMiddleware silences no logger', async (test) => {
  const info = test.mock.fn();
  const db = fast({ ...(await gateway(test)).config, logger: { info, debug() {}, warn() {}, error() {} } }, { skipMiddleware: ['loggerMiddleware'] });
  await db.get(get('a'));
  assert.deepEqual([info.mock.callCount(), (await counts(db)).accelerated], [1, 1]);
});

it('skipMiddleware excuses no other middleware, and removed middleware is no obstacle', async (test) => {
  const [db, warnings] = [fast((await gateway(test)).config, { skipMiddleware: ['metrics'] }), warningsOf(test)];
  db.middlewareStack.add((next) => next, { name: 'metrics', step: 'finalizeRequest' });
  for (const step of ['build', 'deserialize']) {
    db.middlewareStack.add((next) => next, { name: 'other', step });
    await assert.rejects(db.get(get('a')), (error) => error instanceof NotAcceleratedError && /"other"/.test(error.message));
    db.middlewareStack.remove('other');
  }
  await assertFallsBack(db, /"metrics"/, warnings);
  db.middlewareStack.remove('metrics');
  await db.get(get('a'));
  assert.equal((await counts(db)).accelerated, 1);
});

it('only that call goes to the SDK which has middleware or an unknown option', async (test) => {
  const [db, note] = [fast((await gateway(test)).config), test.mock.fn()];
  const command = new GetCommand(get('a'));
  await db.send(command);
  command.middlewareStack.add(noting(note), { name: 'own', override: true });
  await db.send(command);
  await db.send(new (class extends GetCommand {
    resolveMiddleware(...args) { return note() ?? super.resolveMiddleware(...args); }
  })(get('a')));
  await db.send(new (class extends GetCommand {
    constructor(user) { super(get(user.name.trim())); }
  })({ name: 'a' }));
  await db.get(get('a'), { requestTimeout: 1e6 });
  await db.get(get('a'));
  assert.deepEqual([note.mock.callCount(), await counts(db)], [2, { accelerated: 4, bundled: 0, cached: 0, sdk: 2 }]);
});

it("a command that overrides the client's middleware goes to the SDK, and still empties the cache", async (test) => {
  const [fake, note] = [await gateway(test), test.mock.fn()];
  const db = fast(fake.config, { cache: { things: { maxAgeMs: 1e6 } } });
  const command = new DeleteCommand(get('a'));
  command.middlewareStack.add(noting(note), { name: 'hostHeaderMiddleware', step: 'build', priority: 'low', override: true });
  for (const each of [new GetCommand(get('a')), command, new GetCommand(get('a'))]) await db.send(each);
  assert.deepEqual([note.mock.callCount(), fake.calls.length, (await counts(db)).sdk], [1, 3, 1]);
});

it('a second document client changes the options of the first, as in the SDK', async (test) => {
  const client = new DynamoDB((await gateway(test)).config);
  const db = accelerate(DynamoDBDocument.from(client), { required: true });
  assert.equal((await db.get(get(1))).Item.id, 1);
  const second = DynamoDBDocument.from(client, { unmarshallOptions: { wrapNumbers: true } });
  assert.deepEqual((await db.get(get(1))).Item.id, NumberValue.from('1'));
  assert.match((await status(second)).reason, /was not called/);
});

it('the trace hook sees each call once, also those of the cache and the SDK', async (test) => {
  const { config } = await gateway(test, (call) => (call.operation === 'DeleteItem' ? refusal('InternalServerError', 500) : echo(call)));
  const seen = [];
  const trace = (call) => (end) => seen.push([call.operation, call.table, end.error?.name, end.attempts, end.cached, end.requestId].join());
  const db = fast({ ...config, maxAttempts: 2 }, { trace, cache: { things: { maxAgeMs: 1e6 } } });
  await db.get(get('a'));
  await db.get(get('a'));
  await assert.rejects(db.delete(get('a')));
  await db.executeStatement({ Statement: 'x' });
  assert.deepEqual(seen, ['GetItem,things,,1,false,ID', 'GetItem,things,,0,true,ID', 'DeleteItem,things,InternalServerError,2,false,ID',
    'ExecuteStatement,,,1,false,ID']);
});

it('a faulty trace hook fails no call, and adds no header', async (test) => {
  const [fake, warnings] = [await gateway(test), warningsOf(test)];
  await fast(fake.config, { trace: (call) => Object.assign(call, { traceparent: 'a\r\nstray:1' }) && assert.fail }).delete(get('a'));
  assert.deepEqual([warnings().length, fake.calls[0].headers.stray], [1, undefined]);
});

it('a trace hook that rejects does not end the process', async (test) => {
  const [fake, warnings] = [await gateway(test), warningsOf(test)];
  const reject = () => Promise.reject(new Error('the exporter is down'));
  for (const trace of [reject, () => reject]) await fast(fake.config, { trace }).delete(get('a'));
  await eventually(() => warnings().length === 2);
});

it("a Lambda's trace id reaches the server", async (test) => {
  Object.assign(process.env, { AWS_LAMBDA_FUNCTION_NAME: 'f', _X_AMZN_TRACE_ID: 'Root=1-ab-cd;Sampled=1' });
  test.after(() => delete process.env.AWS_LAMBDA_FUNCTION_NAME);
  const fake = await gateway(test);
  const db = fast(fake.config);
  await db.get(get('a'));
  await Promise.all([db.get(get('a')), db.get(get('b'))]);
  assert.deepEqual(fake.calls.map((call) => call.trace ?? call.headers['x-amzn-trace-id']), ['Root=1-ab-cd;Sampled=1', '1-ab-cd', '1-ab-cd']);
});

it('wrong arguments are named', () => {
  for (const wrong of [null, 'users', Promise.resolve(slow()), { send() {}, config: { serviceId: 'S3' } }]) {
    assert.throws(() => accelerate(wrong), /takes a DynamoDB client/);
  }
  assert.throws(() => accelerate(fast(), {}), /already accelerated/);
  assert.throws(() => fast({}, { require: true }), /require is unknown/);
  assert.throws(() => fast({}, { maxPending: 0 }), /maxPending must/);
  assert.throws(() => fast({}, { cache: { things: {} } }), /cache.things.maxAgeMs must/);
});
