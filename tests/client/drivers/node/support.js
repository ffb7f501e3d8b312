// Clients, a scripted gateway, and seeded randomness. run.py starts a real node, and names it in AWS_ENDPOINT_URL.
'use strict';

const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const { randomUUID } = require('node:crypto');
const { once } = require('node:events');
const http = require('node:http');
const https = require('node:https');
const { text } = require('node:stream/consumers');
const { setTimeout: sleep } = require('node:timers/promises');
const { promisify } = require('node:util');
const { DynamoDB } = require('@aws-sdk/client-dynamodb');
const { DynamoDBDocument } = require('@aws-sdk/lib-dynamodb');
const { accelerate, status } = require('fastpath-driver');

const PATIENCE_MS = 120_000;

// As a monitor does. run.py repeats some tests in this way.
const RELAYED = process.argv[2] === 'relayed';
if (RELAYED) {
  const { request } = http;
  http.request = (...args) => request(...args);
}

const amount = (usual, inLongRun) => (process.env.FASTPATH_LONG ? inLongRun : usual);
const times = (count, make) => Array.from({ length: count }, (_, index) => make(index));
const get = (id, more) => ({ TableName: 'things', Key: { id }, ...more });
const slow = (config, translation) => DynamoDBDocument.from(new DynamoDB({ ...config }), translation);
const fast = (config, options) => accelerate(slow(config), { required: true, ...options });
const counts = async (db) => (await status(db)).calls;
const runNode = async (...args) => promisify(execFile)(process.execPath, args, { timeout: PATIENCE_MS });

async function eventually(holds) {
  for (const until = performance.now() + PATIENCE_MS; !await holds(); await sleep(2)) assert.ok(performance.now() < until, `never: ${holds}`);
}

// A retry strategy without pauses.
function retries(most, beforeRetry = () => {}) {
  const token = (count) => ({ getRetryCount: () => count, getRetryDelay: () => 0 });
  return {
    acquireInitialRetryToken: async () => token(0),
    recordSuccess() {},
    async refreshRetryTokenForRetry(last, { errorType }) {
      if (last.getRetryCount() + 1 >= most || !/TRANSIENT|THROTTLING/.test(errorType)) throw new Error('no retry');
      await beforeRetry();
      return token(last.getRetryCount() + 1);
    },
  };
}

// Returns a function that moves the wall clock, as the thaw of a frozen process does.
function wallClock(test) {
  const real = Date.now;
  let aheadMs = 0;
  Date.now = () => real() + aheadMs;
  test.after(() => { Date.now = real; });
  return (ms) => { aheadMs += ms; };
}

// A table of the real node, with keys such as {id: 'S'}.
async function table(keys, TableName = randomUUID()) {
  const client = new DynamoDB({});
  await client.createTable({
    TableName,
    BillingMode: 'PAY_PER_REQUEST',
    KeySchema: Object.keys(keys).map((AttributeName, n) => ({ AttributeName, KeyType: ['HASH', 'RANGE'][n] })),
    AttributeDefinitions: Object.entries(keys).map(([AttributeName, AttributeType]) => ({ AttributeName, AttributeType })),
  });
  await eventually(async () => (await client.describeTable({ TableName })).Table.TableStatus === 'ACTIVE');
  return TableName;
}

// Starts a server for the time of a test.
async function listen(test, server, scheme = 'http') {
  const sockets = new Set();
  server.on('connection', (socket) => sockets.add(socket.on('error', () => {}).on('close', () => sockets.delete(socket))));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  test.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return { endpoint: `${scheme}://127.0.0.1:${server.address().port}`, sockets };
}

function callsOf(headers, body) {
  const target = headers['x-amz-target'].split('.')[1];
  const rows = target === 'FastpathBundle'
    ? body.split('\n').slice(0, -1).map((line) => /^(\S+) (\S+) (\d+) (\S+) (.*)$/s.exec(line).slice(1))
    : [[target, headers['amz-sdk-invocation-id'], /\d+/.exec(headers['amz-sdk-request'])[0], undefined, body]];
  return rows.map(([operation, id, attempt, trace, json]) => ({ operation, id, attempt: Number(attempt), trace, json, input: JSON.parse(json), headers }));
}

const echo = ({ operation, input }) => [200, operation === 'GetItem' ? { Item: input.Key } : {}];
const refusal = (name, code = 400) => [code, { __type: `com.amazonaws.dynamodb.v20120810#${name}`, message: 'no' }];
const never = () => new Promise(() => {});

// A gateway whose `answer(call, response)` gives [status, body, headers]. `answerBundle` may answer for a whole bundle.
async function gateway(test, answer = echo, tls = undefined) {
  const fake = { answer, announces: true, requests: [], calls: [] };
  const server = (tls ? https : http).createServer({ ...tls }, async (request, response) => {
    const body = await text(request).catch(never);
    const calls = callsOf(request.headers, body);
    fake.requests.push({ calls, body, url: request.url, socket: request.socket });
    fake.calls.push(...calls);
    if (fake.announces) response.setHeader('Fastpath-Bundles', '1');
    const whole = calls.length === 1 ? await fake.answer(calls[0], response) : fake.answerBundle;
    if (whole) {
      const [code, result, headers] = whole;
      response.writeHead(code, { 'x-amzn-RequestId': 'ID', ...headers }).end(typeof result === 'string' ? result : JSON.stringify(result));
    } else if (calls.length > 1) {
      await Promise.all(calls.map(async (call, number) => {
        const [code, result] = await fake.answer(call, response);
        response.write(`${number} ${code} ID 0 ${JSON.stringify(result)}\n`);
      }));
      response.end();
    }
  });
  server.keepAliveTimeout = 0;
  const { endpoint, sockets } = await listen(test, server, tls ? 'https' : 'http');
  return Object.assign(fake, { config: { endpoint }, sockets });
}

// All that a program can see of a call's end, but for what differs between any two calls.
async function outcome(promise) {
  const steady = ({ $metadata, ...rest }) => ({
    ...rest, $metadata: $metadata && { ...$metadata, requestId: $metadata.requestId?.length, totalRetryDelay: typeof $metadata.totalRetryDelay },
  });
  try {
    return { output: steady(await promise) };
  } catch (error) {
    const { name, message, constructor: kind, $response } = error;
    return { error: { ...steady(error), name, message, kind: kind.name, isError: error instanceof Error, $response: $response?.statusCode } };
  }
}

// A linear congruential generator; its high bits are good enough here.
function randomness(seed = Number(process.env.FASTPATH_SEED)) {
  let state = seed;
  const below = (limit) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor(state / 2 ** 32 * limit);
  };
  return { below, pick: (...choices) => choices[below(choices.length)] };
}

module.exports = {
  RELAYED, amount, counts, echo, eventually, fast, gateway, get, listen, never, outcome, randomness, refusal, retries, runNode,
  slow, table, times, wallClock,
};
