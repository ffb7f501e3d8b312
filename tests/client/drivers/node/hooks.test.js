// A program's own code never vanishes: its calls go to the SDK, and the driver says why.
'use strict';

const assert = require('node:assert/strict');
const { AsyncLocalStorage } = require('node:async_hooks');
const http = require('node:http');
const { it } = require('node:test');
const { DynamoDB } = require('@aws-sdk/client-dynamodb');
const { DynamoDBDocument, GetCommand, NumberValue } = require('@aws-sdk/lib-dynamodb');
const { NotAcceleratedError, accelerate, status } = require('fastpath-driver');
const { counts, echo, fast, gateway, get, refusal, slow } = require('./support');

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

for (const [reason, change] of [
  [/"encrypt"/, (db, note) => db.middlewareStack.add(noting(note), { name: 'encrypt' })],
  [/without a name/, (db, note) => db.middlewareStack.use({ applyToStack: (stack) => stack.add(noting(note)) })],
  [/"beside"/, (db, note) => db.middlewareStack.addRelativeTo(noting(note), { name: 'beside', relation: 'after', toMiddleware: 'DocumentMarshall' })],
  [/was replaced/, (db, note) => db.middlewareStack.add(noting(note), { name: 'loggerMiddleware', override: true })],
  [/"getUserAgentMiddleware" was replaced/, (db, note) => db.middlewareStack.add(noting(note),
    { name: 'getUserAgentMiddleware', step: 'build', priority: 'low', override: true })],
  [/endpointProvider/, (db, note, test) => wrap(test, db.config, 'endpointProvider', note)],
  [/own signer/, (db, note, test) => wrap(test, db.config, 'signer', note)],
  [/"http.request"/, (_, note, test) => wrap(test, http.Agent.prototype, 'addRequest', note)],
  [/a logger/, (db, note) => Object.assign(db.config, { logger: { info: note } })],
  [/"send"/, (db, note, test) => wrap(test, DynamoDBDocument.prototype, 'send', note)],
  [/requestHandler/, (db, note, test) => wrap(test, db.config.requestHandler, 'handle', note)],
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
  [/httpAgent/, (config) => slow({ ...config, requestHandler: { httpAgent: new (class Proxying extends http.Agent {})() } })],
  [/signs requests/, (config) => signing(config, async (request) => request)],
  [/header x-own/, (config) => signing(config, async (request) => Object.assign(request.headers, { 'x-own': '1' }) && request)],
  [/own signer/, (config) => slow({ ...config, signer: { sign: async (...args) => (await slow(config).config.signer()).sign(...args) } })],
  [/"http.request"/, (config, test) => wrap(test, http, 'request', () => {}) ?? slow(config)],
  [/SDK has changed/, (config) => {
    const db = slow(config);
    delete db.config.endpointDiscoveryCommandCtor;
    return db;
  }],
  [/unknown setting novelty/, (config) => {
    const db = slow(config);
    db.config.requestHandler.updateHttpClientConfig('novelty', 1);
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

it('an SDK whose commands have new middleware falls back', async (test) => {
  const [db, warnings] = [accelerate(slow((await gateway(test)).config)), warningsOf(test)];
  const { resolveMiddleware } = GetCommand.prototype;
  test.mock.method(GetCommand.prototype, 'resolveMiddleware', function withMore(...args) {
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

it('named middleware may be skipped, and removed middleware is no obstacle', async (test) => {
  const [db, note] = [fast((await gateway(test)).config, { skipMiddleware: ['metrics'] }), test.mock.fn()];
  for (const name of ['metrics', 'other']) db.middlewareStack.add(noting(note), { name });
  await assert.rejects(db.get(get('a')), NotAcceleratedError);
  db.middlewareStack.remove('other');
  await db.get(get('a'));
  assert.equal(note.mock.callCount(), 0);
});

it('only that call goes to the SDK which has middleware, a subclass or an unknown option', async (test) => {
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
  assert.deepEqual([note.mock.callCount(), await counts(db)], [2, { accelerated: 2, bundled: 0, cached: 0, sdk: 4 }]);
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
  assert.throws(() => accelerate({}), /takes a DynamoDB client/);
  assert.throws(() => accelerate(fast(), {}), /already accelerated/);
  assert.throws(() => fast({}, { require: true }), /require is unknown/);
  assert.throws(() => fast({}, { maxPending: 0 }), /maxPending must/);
  assert.throws(() => fast({}, { cache: { things: {} } }), /cache.things.maxAgeMs must/);
});
