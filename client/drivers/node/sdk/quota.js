// The SDK's retry strategies have a quota, which pays for some 35 retries. Without the driver, a broken connection costs one.
// So of the calls that fail with one request, only the first pays. Each keeps its own limit of attempts and its own pause.
'use strict';

/** @import { Json } from './values' */
/** @typedef {{paid: boolean}} Bill The tries of one request share it. */

/** @type {WeakMap<object, Bill>} */
const bills = new WeakMap();
/** @type {WeakSet<object>} */
const taught = new WeakSet();

/** The strategy decides and charges without an `await` between them. @param {Json} strategy @param {string} decision Its method's name. */
function teach(strategy, decision) {
  const { [decision]: decide, getCapacityCost } = strategy;
  let free = false;
  strategy.getCapacityCost = (/** @type {unknown} */ type) => (free ? 0 : getCapacityCost.call(strategy, type));
  strategy[decision] = (/** @type {unknown} */ token, /** @type {Json} */ failure, /** @type {unknown} */ maxAttempts) => {
    const bill = bills.get(failure.error);
    free = Boolean(bill?.paid);
    const verdict = decide.call(strategy, token, failure, maxAttempts);
    if (bill && (verdict === true || verdict === 0)) bill.paid = true;
    return verdict;
  };
}

/** A strategy of another kind stays as it is. @param {Json} config @param {object} error A call's. @param {Bill} bill */
async function shareBill(config, error, bill) {
  bills.set(error, bill);
  const outer = await config.retryStrategy();
  const strategy = outer.standardRetryStrategy ?? outer;
  const decision = ['retryCode', 'shouldRetry'].find((name) => strategy[name]);
  if (!decision || !strategy.getCapacityCost || !Object.isExtensible(strategy) || taught.has(strategy)) return;
  taught.add(strategy);
  teach(strategy, decision);
}

module.exports = { shareBill };
