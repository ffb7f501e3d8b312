// Finds the code that a program has put into a client, and that an accelerated call would leave out.
'use strict';

/** @import { Json } from './values' */
/** @typedef {(args: any) => Promise<any>} Handler */
/** @typedef {{name?: string, step?: string, toMiddleware?: string, middleware: (next: Handler, context: Json) => Handler}} Entry */

/** The SDK's middleware, whose work the driver does or calls. */
const KNOWN = new Set([
  'DocumentMarshall', 'DocumentUnmarshall', 'contentLengthMiddleware', 'deserializerMiddleware', 'endpointV2Middleware',
  'getUserAgentMiddleware', 'hostHeaderMiddleware', 'httpAuthSchemeMiddleware', 'httpSigningMiddleware', 'loggerMiddleware',
  'recursionDetectionMiddleware', 'retryMiddleware', 'serializerMiddleware',
]);
/** The SDK adds one of these last, with this in its source. Middleware that overrides the SDK's under the same name stands behind them. */
const LAST = new Map([['recursionDetectionMiddleware', /process\.env/], ['getUserAgentMiddleware', /defaultUserAgentProvider/]]);
const EMPTY_METHOD = /^\w+\(\)\s*\{\s*\}$/;

/** Unlike `identify`, it misses no middleware whose place depends on another stack. @param {Json} stack */
function entriesOf(stack) {
  /** @type {Entry[]} */
  const entries = [];
  const add = (/** @type {unknown} */ _, /** @type {Entry} */ entry) => entries.push(entry);
  stack.applyToStack({ add, addRelativeTo: add });
  return entries;
}

/** @param {Entry} entry */
const isKnown = ({ name = '' }) => KNOWN.has(name);

/** @param {Entry[]} entries @param {string} name */
function middlewareNamed(entries, name) {
  const found = entries.find((entry) => entry.name === name);
  if (!found) throw new Error(`its SDK has no ${name}`);
  return found.middleware;
}

/** @param {Entry[]} entries @param {readonly string[]} skipped */
function checkMiddleware(entries, skipped) {
  const foreign = entries.find((entry) => !isKnown(entry) && !(entry.name && skipped.includes(entry.name)));
  if (foreign) throw new Error(foreign.name ? `it has the middleware "${foreign.name}"` : 'it has middleware without a name');
}

/** Whether instrumentation or a mock has replaced a function. @param {Function} actual @param {RegExp} source A part of the original. */
const isWrapped = (actual, source) => '__wrapped' in actual || !source.test(Function.prototype.toString.call(actual));

/** Throws the reason if the client has a hook. @param {Json} client @param {Function} send @param {readonly string[]} skipped */
function checkHooks({ config, middlewareStack }, send, skipped) {
  const entries = entriesOf(middlewareStack);
  checkMiddleware(entries, skipped);
  middlewareNamed(entries, 'retryMiddleware');
  middlewareNamed(entries, 'recursionDetectionMiddleware');
  const last = entries.filter((entry) => isKnown(entry) && !entry.toMiddleware).at(-1)?.name ?? '';
  const genuine = LAST.get(last)?.test(String(middlewareNamed(entries, last)));
  if (!genuine && !skipped.includes(last)) throw new Error(`its middleware "${last}" was replaced`);
  if (isWrapped(send, /resolveMiddleware/) && !skipped.includes('send')) throw new Error('its method "send" is wrapped');
  const logs = [config.logger?.info, config.logger?.error].some((method) => method && !EMPTY_METHOD.test(String(method)));
  if (logs && !skipped.includes('loggerMiddleware')) throw new Error('it has a logger, which "loggerMiddleware" calls');
  if (isWrapped(config.endpointProvider, /endpointParams[^]*logger:/)) throw new Error('it has its own endpointProvider');
  if (isWrapped(config.signer, /signerConstructor/) || config.signerConstructor) throw new Error('it has its own signer');
  if (config.isClientEndpointDiscoveryEnabled) throw new Error('it sets endpointDiscoveryEnabled');
}

/** @type {WeakMap<object, {count: number}>} */
const changes = new WeakMap();

/** Counts a stack's changes from now on, which is cheaper than to list it at each call. @param {Json} stack */
function changesOf(stack) {
  const known = changes.get(stack);
  if (known) return known;
  const counter = { count: 0 };
  for (const name of ['add', 'addRelativeTo', 'remove', 'removeByTag']) {
    const change = stack[name];
    stack[name] = (/** @type {unknown[]} */ ...args) => {
      counter.count += 1;
      return change.apply(stack, args);
    };
  }
  changes.set(stack, counter);
  return counter;
}

module.exports = { changesOf, checkHooks, checkMiddleware, entriesOf, isKnown, isWrapped, middlewareNamed };
