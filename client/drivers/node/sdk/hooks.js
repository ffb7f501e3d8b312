// A client's middleware, for as long as the program does not change it: which pieces an accelerated call runs, and in what order.
//
//   hooks on the input ─► [serializer] ─► hooks on the request ─► [retries, signer, HTTP, deserializer]
//
// The driver does the work in brackets. At each of the two places, the SDK can take over without repeating a hook.
'use strict';

const { entriesOf, orderOf, probe } = require('./stack');

/** @import { Entry } from './stack' */
/** @import { Json } from './values' */
/**
 * @typedef {object} Layout Its numbers count the client's entries, and then the command's. A list begins with the outermost one.
 * @property {number[]} every
 * @property {number[]} onInput
 * @property {number[]} afterInput
 * @property {number[] | undefined} onRequest It is absent if no hook wants to see a request.
 * @property {number[]} afterRequest
 * @property {number} retry
 * @property {number} deserializer
 * @property {number} unmarshaller It is -1 for a plain command.
 */

/** The SDK's middleware that a command brings along. Older SDKs have all five there. */
const OF_COMMANDS = [
  { name: 'DocumentMarshall', relation: 'before', toMiddleware: 'serializerMiddleware' },
  { name: 'DocumentUnmarshall', relation: 'before', toMiddleware: 'deserializerMiddleware' },
  { name: 'endpointV2Middleware', relation: 'before', toMiddleware: 'serializerMiddleware' },
  { name: 'serializerMiddleware', step: 'serialize' },
  { name: 'deserializerMiddleware', step: 'deserialize' },
];
/** The SDK's middleware, whose work the driver does or calls. */
const KNOWN = new Set([
  ...OF_COMMANDS.map(({ name }) => name), 'contentLengthMiddleware', 'getUserAgentMiddleware', 'hostHeaderMiddleware',
  'httpAuthSchemeMiddleware', 'httpSigningMiddleware', 'loggerMiddleware', 'recursionDetectionMiddleware', 'retryMiddleware',
]);
/** They are slow, and put their results into the call's context. */
const RESOLVERS = new Set(['httpAuthSchemeMiddleware', 'endpointV2Middleware']);
/** These hooks on the request need no resolver. Of all others with a name, released programs expect that they keep the SDK. */
const MONITORS = new Set(['XRaySDKInstrumentation', 'addPowertoolsToUserAgent']);
/** The SDK adds one of these last, with this in its source. Middleware that overrides the SDK's under the same name stands behind them. */
const LAST = new Map([['recursionDetectionMiddleware', /process\.env/], ['getUserAgentMiddleware', /defaultUserAgentProvider/]]);
const EMPTY_METHOD = /^\w+\(\)\s*\{\s*\}$/;

/** @param {Entry} entry */
const isKnown = ({ name = '' }) => KNOWN.has(name);
/** @param {Entry} entry */
const titleOf = ({ name }) => (name ? `middleware "${name}"` : 'middleware without a name');
/** @param {unknown} error */
const reasonOf = (error) => (error instanceof TypeError ? `its SDK has changed (${error.message})` : /** @type {Error} */ (error).message);
/** @param {Json | undefined} logger */
const logs = (logger) => [logger?.info, logger?.error].some((method) => method && !EMPTY_METHOD.test(String(method)));

/** Returns a new command of the same class, or nothing for a subclass that does more than the SDK's. @param {Json} command */
function sampleOf(command) {
  let definitions = 0;
  for (let each = Object.getPrototypeOf(command); each; each = Object.getPrototypeOf(each)) {
    if (Object.hasOwn(each, 'resolveMiddleware')) definitions += 1;
  }
  try {
    const sample = definitions === 1 && Reflect.construct(command.constructor, [{}]);
    return sample && !entriesOf(sample.middlewareStack).length ? /** @type {Json} */ (sample) : undefined;
  } catch {
    return undefined;
  }
}

class Hooks {
  /** Why the middleware keeps the client from being accelerated. Once set, it stays. @type {string | undefined} */
  obstacle;
  /** @type {Map<number, Layout>} */
  #layouts = new Map();
  /** Classes of commands. @type {WeakSet<object>} */
  #examined = new WeakSet();
  /** The names that a command may bring, each with a digit. @type {Map<string | undefined, number>} */
  #digits;
  #stack;
  #skipped;

  /** @param {Json} client @param {number} version The count of the stack's changes. @param {readonly string[]} skipped */
  constructor({ config, middlewareStack }, version, skipped) {
    this.#stack = middlewareStack;
    this.#skipped = skipped;
    this.version = version;
    this.entries = entriesOf(middlewareStack);
    this.stockNames = this.entries.filter(isKnown).map(({ name }) => name).join();
    this.logger = config.logger;
    this.logs = logs(config.logger) && !skipped.includes('loggerMiddleware');
    const usual = OF_COMMANDS.filter(({ name }) => !this.entries.some((entry) => entry.name === name));
    this.#digits = new Map(usual.map(({ name }, index) => [name, index + 1]));
    try {
      this.#checkOverrides();
      this.#arrange(/** @type {Entry[]} */ (usual));
    } catch (error) {
      this.obstacle = reasonOf(error);
    }
  }

  /** Equal for commands with the same middleware. It is 0 if some of that is not the SDK's. @param {Entry[]} own */
  keyOf(own) {
    let key = 0;
    for (const { name } of own) {
      const digit = this.#digits.get(name);
      if (!digit) return 0;
      key = 8 * key + digit;
    }
    return key;
  }

  /** @param {number} key @param {Entry[]} own */
  layoutOf(key, own) {
    let layout = this.#layouts.get(key);
    if (!layout) this.#layouts.set(key, (layout = this.#arrange(own)));
    return layout;
  }

  /** A command has unknown middleware. That is an obstacle if its SDK gives it to each such command. @param {Json} command @param {Json} config */
  examine(command, config) {
    if (this.obstacle || this.#examined.has(command.constructor)) return;
    this.#examined.add(command.constructor);
    const sample = sampleOf(command);
    const unknown = sample && probe(sample, config).entries.find(({ name }) => !this.#digits.has(name));
    if (unknown) this.obstacle = `its SDK's commands have the ${titleOf(unknown)}`;
  }

  #checkOverrides() {
    const last = this.entries.filter((entry) => isKnown(entry) && !entry.toMiddleware).at(-1);
    const name = last?.name ?? '';
    if (!LAST.get(name)?.test(String(last?.middleware)) && !this.#skipped.includes(name)) throw new Error(`its middleware "${name}" was replaced`);
  }

  /** Throws the reason if a hook stands where the driver cannot run it. @param {Entry[]} own @returns {Layout} */
  #arrange(own) {
    const entries = [...this.entries, ...own];
    const every = orderOf(this.#stack, entries);
    const nameAt = (/** @type {number} */ at) => entries[at].name ?? '';
    const placeOf = (/** @type {string} */ name) => {
      const place = every.findIndex((at) => nameAt(at) === name);
      if (place < 0) throw new Error(`it has no ${name}`);
      return place;
    };
    const isHook = (/** @type {number} */ at) => !isKnown(entries[at]) && !this.#skipped.includes(nameAt(at));
    const refuse = (/** @type {number | undefined} */ at, /** @type {string} */ deed) => {
      if (at !== undefined) throw new Error(`its ${titleOf(entries[at])} ${deed}`);
    };
    const [serializer, retry] = [placeOf('serializerMiddleware'), placeOf('retryMiddleware')];
    const [early, middle, late] = [every.slice(0, serializer), every.slice(serializer + 1, retry), every.slice(retry)];
    placeOf('recursionDetectionMiddleware');
    refuse(late.find(isHook), 'runs for each try');
    refuse(early.slice(placeOf('httpAuthSchemeMiddleware')).find(isHook), 'takes part in choosing the endpoint');
    refuse(middle.find((at) => isHook(at) && nameAt(at) && !MONITORS.has(nameAt(at))), 'works on the HTTP request');

    const resolves = middle.some((at) => isHook(at) && !MONITORS.has(nameAt(at)));
    const runs = (/** @type {number} */ at) => {
      const name = nameAt(at);
      if (!KNOWN.has(name)) return isHook(at);
      if (RESOLVERS.has(name)) return resolves;
      return name === 'loggerMiddleware' ? this.logs : !/^(?:getUserAgent|recursionDetection)/.test(name);
    };
    // The driver's request has the user agent already, and a hook may have added to it.
    const isOwed = (/** @type {number} */ at) => !runs(at) && nameAt(at) !== 'getUserAgentMiddleware';
    return {
      every,
      onInput: early.filter(runs),
      afterInput: [...early.filter(isOwed), ...every.slice(serializer)],
      onRequest: middle.some(isHook) ? middle.filter(runs) : undefined,
      afterRequest: [...early.filter(isOwed), ...middle.filter(isOwed), ...late],
      retry: every[retry],
      deserializer: every[placeOf('deserializerMiddleware')],
      unmarshaller: entries.findIndex(({ name }) => name === 'DocumentUnmarshall'),
    };
  }
}

module.exports = { Hooks, isKnown, reasonOf };
