// The public functions; index.d.ts describes them. `import` and `require` load this one file, so they share its state.
'use strict';

const { Driver } = require('./driver');
const { NotAcceleratedError, TooManyCallsError } = require('./errors');
const { checkedOptions } = require('./options');
const { warn } = require('./runtime');

/** @import * as api from './index.d.ts' */
/** @import { Settings } from './options' */

const MOCK = "it is no client of AWS's SDK, and was taken for a test's mock";

/** By the stack of middleware, which document clients take from their inner client. @type {WeakMap<object, Driver>} */
const drivers = new WeakMap();
/** The real clients that `accelerate` has returned. @type {WeakSet<object>} */
const returned = new WeakSet();
let hasMetMock = false;

/** @param {any} client */
const isReal = (client) => client?.config?.serviceId === 'DynamoDB' && typeof client.send === 'function' &&
  typeof client.middlewareStack?.applyToStack === 'function';

/** A mock may be any object, and a mocked `from` returns nothing. These are surely mistakes. @param {any} client */
function isMistake(client) {
  if (client === undefined) return false;
  const service = client?.config?.serviceId;
  const isOfSdk2 = typeof (client?.service ?? client)?.api?.serviceId === 'string';
  return Object(client) !== client || client instanceof Promise || isOfSdk2 || (typeof service === 'string' && service !== 'DynamoDB');
}

/** A plain client keeps its stack. A document client gets a view of its inner client's. @param {api.Client} client @param {Settings} settings */
function addDriver(client, settings) {
  const stack = client.middlewareStack;
  /** @type {Driver} */
  const driver = new Driver(client, settings, () => (drivers.get(stack) === driver ? undefined : drivers.get(stack)));
  drivers.set(client.middlewareStack, driver);
}

/** @type {typeof api.accelerate} */
function accelerate(client, options) {
  if (isMistake(client)) throw new TypeError("accelerate() takes a DynamoDB client or document client of AWS's SDK 3");
  const settings = checkedOptions(options ?? {});
  if (!isReal(client)) {
    if (!hasMetMock) warn(`This DynamoDB client is not accelerated: ${MOCK}`, 'FASTPATH_NOT_ACCELERATED');
    hasMetMock = true;
  } else if (!returned.has(client) || !drivers.has(client.middlewareStack)) {
    if (options || !drivers.has(client.middlewareStack)) addDriver(client, settings);
    returned.add(client);
  } else if (options) {
    throw new TypeError('this client is already accelerated, so its options cannot change');
  }
  return client;
}

/** @param {api.Client} client */
function reasonWithoutDriver(client) {
  if (returned.has(client)) return 'its middlewareStack was replaced after accelerate()';
  return isReal(client) ? 'accelerate() was not called with this client' : MOCK;
}

/** @type {typeof api.status} */
async function status(client) {
  return drivers.get(client?.middlewareStack)?.status() ?? {
    accelerated: false,
    reason: reasonWithoutDriver(client),
    bundles: false,
    calls: { accelerated: 0, bundled: 0, cached: 0, sdk: 0 },
    pending: 0,
  };
}

/** @type {typeof api.bust} */
function bust(client, table, key) {
  const driver = drivers.get(client?.middlewareStack);
  if (!driver && (isReal(client) || !hasMetMock)) throw new TypeError('bust() takes a client that accelerate() has returned');
  driver?.cache?.bust(table, key);
}

module.exports = { NotAcceleratedError, TooManyCallsError, accelerate, bust, status };
