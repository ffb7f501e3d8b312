// Replaces a client's `send`. It decides for each call, before anything is sent, whether the driver or the SDK makes it.
'use strict';

const { Cache } = require('./cache');
const { Call } = require('./call');
const { NotAcceleratedError, TooManyCallsError } = require('./errors');
const { Link } = require('./sdk/link');

/** @import { Status, TracedCall } from './index.d.ts' */
/** @import { Settings } from './options' */
/** @import { Kind } from './sdk/link' */
/** @import { Json } from './sdk/values' */
/** @typedef {{link: Link, kind: Kind, command: Json, options?: Json, traceparent?: string}} Order What the program has asked for. */

/** The driver knows one option of `send`: a standard abort signal. @param {Json | undefined} options */
function knowsOptions(options) {
  for (const name in options) {
    if (options[name] !== undefined && !(name === 'abortSignal' && options[name] instanceof AbortSignal)) return false;
  }
  return true;
}

/** Returns nothing if the SDK must make the call. @param {Order} order */
function callOf({ link, kind: { plan, writes }, command, options, traceparent }) {
  if (!plan || link.obstacle || !knowsOptions(options) || options?.abortSignal?.aborted) return undefined;
  const parameters = plan.encode(command);
  if (!parameters) return undefined;
  const call = new Call(link, plan, parameters, writes, options?.abortSignal);
  if (traceparent) call.traceHeaders = { traceparent };
  return call.body.includes('\\ud') ? undefined : call; // SDKs differ in how they write half a surrogate pair.
}

class Driver {
  #calls = { accelerated: 0, bundled: 0, sdk: 0 };
  #pending = 0;
  /** The codes of the warnings so far. @type {Set<string>} */
  #warned = new Set();
  #client;
  #settings;
  #ownSend;
  #link;

  /** @param {Json} client @param {Settings} settings */
  constructor(client, settings) {
    this.#client = client;
    this.#settings = settings;
    this.#ownSend = Object.hasOwn(client, 'send') ? client.send : undefined;
    this.#link = new Link(client, this.#sdkSend, settings);
    this.cache = settings.cache.length ? new Cache(settings.cache) : undefined;
    this.#report(this.#link.obstacle);
  }

  /** @param {Json} command @param {any} [options] @param {Function} [callback] @returns {Promise<Json> | undefined} */
  send(command, options, callback) {
    if (typeof options === 'function') return this.send(command, undefined, options);
    const link = this.#currentLink();
    const order = { link, kind: link.kindOf(command), command, options };
    const output = this.#settings.trace ? this.#traced(order) : this.#run(order);
    if (!callback) return output;
    output.then((value) => callback(null, value), (error) => callback(error)).catch(() => {}); // The SDK also ignores a callback's error.
    return undefined;
  }

  /** @returns {Promise<Status>} */
  async status() {
    const link = this.#currentLink();
    const reason = link.obstacle ?? await link.refresh().then(() => link.obstacle, String);
    return {
      accelerated: !reason,
      reason,
      bundles: !reason && Boolean(link.route?.transport.bundles),
      calls: { ...this.#calls, cached: this.cache?.hits ?? 0 },
      pending: this.#pending,
    };
  }

  /** Instrumentation and mocks may replace it at any time. @returns {Function} */
  get #sdkSend() {
    return this.#ownSend ?? Object.getPrototypeOf(this.#client).send;
  }

  #currentLink() {
    if (!this.#link.isCurrent(this.#sdkSend)) this.#link = new Link(this.#client, this.#sdkSend, this.#settings);
    return this.#link;
  }

  /** @param {Order} order @returns {Promise<Json>} */
  async #run(order) {
    const call = callOf(order);
    if (!call) return this.#runBySdk(order);
    if (this.#pending >= this.#settings.maxPending) {
      throw new TooManyCallsError(`${call.operation} was not sent, because ${this.#pending} calls have not ended (the option maxPending)`);
    }
    this.#pending += 1;
    try {
      const route = await order.link.refresh();
      if (!route) return this.#runBySdk(order);
      this.#calls.accelerated += 1;
      return await (this.cache ? this.cache.run(call, route) : call.run(route));
    } finally {
      this.#pending -= 1;
      if (call.answer?.bundled) this.#calls.bundled += 1;
    }
  }

  /** @param {Order} order @returns {Promise<Json>} */
  #runBySdk({ link, kind, command, options }) {
    this.#report(link.obstacle);
    this.#calls.sdk += 1;
    const send = () => this.#sdkSend.call(this.#client, command, options);
    return this.cache && kind.writes ? this.cache.around(undefined, send) : send();
  }

  /** @param {Order} order */
  async #traced(order) {
    /** @type {TracedCall} */
    const traced = { operation: order.kind.operation, table: order.command?.input?.TableName };
    const end = this.#guarded(() => this.#settings.trace?.(traced));
    const finish = (/** @type {Json | undefined} */ result, /** @type {Error | undefined} */ error) => {
      const { attempts, requestId } = result?.$metadata ?? {};
      if (typeof end === 'function') this.#guarded(() => end({ error, attempts, cached: attempts === 0, requestId }));
    };
    try {
      const output = await this.#run({ ...order, traceparent: traced.traceparent });
      finish(output, undefined);
      return output;
    } catch (/** @type {any} */ error) {
      finish(error, error);
      throw error;
    }
  }

  /** A faulty hook must not make a write look failed. @template T @param {() => T} hook */
  #guarded(hook) {
    try {
      return hook();
    } catch (error) {
      return this.#warnOnce('FASTPATH_TRACE_FAILED', `The trace hook has thrown ${error}`);
    }
  }

  /** @param {string | undefined} obstacle */
  #report(obstacle) {
    if (!obstacle) return;
    const message = `This DynamoDB client is not accelerated: ${obstacle}`;
    if (this.#settings.required) throw new NotAcceleratedError(message);
    this.#warnOnce('FASTPATH_NOT_ACCELERATED', message);
  }

  /** @param {string} code @param {string} message */
  #warnOnce(code, message) {
    if (!this.#warned.has(code)) process.emitWarning(message, { code });
    this.#warned.add(code);
  }
}

module.exports = { Driver };
