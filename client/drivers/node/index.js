// The public functions; index.d.ts describes them. `import` and `require` load this one file, so they share its state.
'use strict';

const { Driver } = require('./driver');
const { NotAcceleratedError, TooManyCallsError } = require('./errors');
const { checkedOptions } = require('./options');

/** @import * as api from './index.d.ts' */

/** @type {WeakMap<object, Driver>} */
const drivers = new WeakMap();

/** @type {typeof api.accelerate} */
function accelerate(client, options) {
  const sdk = /** @type {any} */ (client);
  if (typeof sdk?.send !== 'function' || sdk.config?.serviceId !== 'DynamoDB') {
    throw new TypeError("accelerate() takes a DynamoDB client or document client of AWS's SDK 3");
  }
  if (drivers.has(client)) {
    if (options) throw new TypeError('this client is already accelerated, so its options cannot change');
    return client;
  }
  const driver = new Driver(sdk, checkedOptions(options ?? {}));
  drivers.set(client, driver);
  Object.defineProperty(client, 'send', { value: driver.send.bind(driver), writable: true, configurable: true });
  return client;
}

/** @type {typeof api.status} */
async function status(client) {
  return drivers.get(client)?.status() ?? {
    accelerated: false,
    reason: 'accelerate() was not called with this client',
    bundles: false,
    calls: { accelerated: 0, bundled: 0, cached: 0, sdk: 0 },
    pending: 0,
  };
}

/** @type {typeof api.bust} */
function bust(client, table, key) {
  const driver = drivers.get(client);
  if (!driver) throw new TypeError('bust() takes a client that accelerate() has returned');
  driver.cache?.bust(table, key);
}

module.exports = { NotAcceleratedError, TooManyCallsError, accelerate, bust, status };
