// What the driver knows about a client, for as long as the program does not change the client's hooks or settings.
'use strict';

const http = require('node:http');
const https = require('node:https');
const { Signer } = require('../wire/signer');
const { Transport } = require('../wire/transport');
const { checkHandler, networkOf } = require('./handler');
const { changesOf, checkHooks, entriesOf, middlewareNamed } = require('./hooks');
const { Plan, probe, sampleOf } = require('./plan');
const { endpointOf, rehearse, signedWith } = require('./rehearsal');
const { REQUESTS } = require('./shapes');

/** @import { Settings } from '../options' */
/** @import { Headers } from '../wire/parser' */
/** @import { Key } from '../wire/signer' */
/** @import { Skew } from '../wire/transport' */
/** @import { Try } from '../wire/try' */
/** @import { Json } from './values' */
/** @typedef {{operation: string, writes: boolean, plan?: Plan}} Kind A class of commands. Without a plan, they go to the SDK. */
/** @typedef {{signer: Signer, transport: Transport}} Route */

const READS = /^(?:Get|BatchGet|TransactGet|Query|Scan|Describe|List)/;
/** @type {Kind} */
const UNKNOWN = { operation: 'Unknown', writes: true };

/** @param {unknown} error */
const reasonOf = (error) => (error instanceof TypeError ? `its SDK has changed (${error.message})` : /** @type {Error} */ (error).message);

/** @param {Json} client @param {Function} send */
const partsOf = ({ config, middlewareStack }, send) => [
  send, http.request, https.request, middlewareStack, changesOf(middlewareStack).count, config.logger, config.region, config.signer,
  config.requestHandler, config.requestHandler?.handle, config.requestHandler?.configProvider, config.endpointProvider,
  Reflect.get(http.Agent.prototype, 'addRequest'),
];

class Link {
  /** Why the client is not accelerated. Once set, it stays. @type {string | undefined} */
  obstacle;
  /** @type {Route | undefined} */
  route;
  inLambda = Boolean(process.env.AWS_LAMBDA_FUNCTION_NAME);
  /** @type {WeakMap<object, Kind>} */
  #kinds = new WeakMap();
  /** The document client's options, which the plans have captured. @type {Json} */
  #translation = {};
  /** @type {Promise<Route | undefined> | undefined} */
  #refreshing;
  /** The provider of credentials that #refreshing asks. @type {unknown} */
  #provider;
  /** The rehearsed request. @type {Json} */
  #request = {};
  #address = '';
  #correctsClock = true;
  #client;
  #settings;
  #parts;

  /** @param {Json} client @param {Function} send The SDK's. @param {Settings} settings */
  constructor(client, send, settings) {
    this.#client = client;
    this.#settings = settings;
    try {
      this.#parts = partsOf(client, send);
      checkHooks(client, send, settings.skipMiddleware);
      checkHandler(client.config.requestHandler, settings.skipMiddleware);
    } catch (error) {
      this.obstacle = reasonOf(error);
    }
  }

  /** @param {Function} send */
  isCurrent(send) {
    const known = this.#parts;
    return !known || partsOf(this.#client, send).every((part, index) => part === known[index]);
  }

  /** @param {Json} command @returns {Kind} */
  kindOf(command) {
    if (typeof command?.resolveMiddleware !== 'function') return UNKNOWN;
    const translation = this.#client.config.translateConfig;
    if (translation?.marshallOptions !== this.#translation.marshallOptions || translation?.unmarshallOptions !== this.#translation.unmarshallOptions) {
      this.#translation = { ...translation };
      this.#kinds = new WeakMap();
    }
    let kind = this.#kinds.get(command.constructor);
    if (!kind) this.#kinds.set(command.constructor, (kind = this.#examine(command)));
    return kind;
  }

  /**
   * Returns the route with the current credentials, or nothing if there is an obstacle. Calls that start together share the work.
   * It rejects with the SDK's error if the credentials, the region or the endpoint cannot be loaded.
   */
  refresh() {
    const { credentials, endpoint } = this.#client.config;
    if (this.#refreshing && credentials === this.#provider) return endpoint ? this.#join(this.#refreshing) : this.#refreshing;
    this.#provider = credentials;
    const refreshing = (this.#refreshing = this.#load());
    const forget = () => {
      if (this.#refreshing === refreshing) this.#refreshing = undefined;
    };
    refreshing.then(forget, forget);
    return refreshing;
  }

  /** Rejects with the SDK's error for a signal that has fired. The handler sends nothing then. @param {AbortSignal} abortSignal @returns {Promise<never>} */
  aborted(abortSignal) {
    return this.#client.config.requestHandler.handle(this.#request, { abortSignal });
  }

  /** Lets the SDK correct its clock, or drop expired credentials. It then marks the error for a retry. @param {unknown} error @param {Try} tried */
  noteRefusal(error, tried) {
    const { config } = this.#client;
    config.httpAuthSchemes[0].signer.errorHandler?.({
      config,
      _disableClockSkewCorrection: !this.#correctsClock,
      _preRequestSystemClockOffset: tried.clockOffsetMs,
      _signingAccessKeyId: tried.signer.accessKeyId,
    })(error);
  }

  /** Returns the trace headers that the SDK takes from a Lambda's invocation. @param {Headers} headers @returns {Promise<Headers>} */
  async withLambdaHeaders(headers) {
    const add = middlewareNamed(entriesOf(this.#client.middlewareStack), 'recursionDetectionMiddleware');
    return add(async ({ request }) => request.headers, {})({ request: { ...this.#request, headers } });
  }

  /** @param {Json} command @returns {Kind} */
  #examine(command) {
    const sample = sampleOf(command);
    if (!sample) return UNKNOWN;
    const kind = { ...UNKNOWN };
    try {
      const probed = probe(sample, this.#client);
      Object.assign(kind, { operation: probed.operation, writes: !READS.test(probed.operation) });
      if (Object.hasOwn(REQUESTS, kind.operation)) kind.plan = new Plan(probed, this.#client.config, this.#settings.skipMiddleware);
    } catch (error) {
      this.obstacle ??= reasonOf(error);
    }
    return kind;
  }

  async #load() {
    const { config } = this.#client;
    const key = await config.credentials();
    const given = await config.endpoint?.();
    if (!this.route) {
      await config.region(); // Its error belongs to the call, and may pass.
      // The provider of credentials may have failed during the rehearsal.
      if (await this.#connect(key)) this.obstacle ??= await this.#connect(await config.credentials());
    }
    if (given) this.#checkEndpoint(given);
    if (this.obstacle || !this.route) return undefined;
    if (!this.route.signer.has(key)) this.route = { ...this.route, signer: new Signer(key, this.route.signer.endpoint) };
    return this.route;
  }

  /** Each call asks for the endpoint itself, since that may depend on the caller's context. @param {Promise<Route | undefined>} refreshing */
  async #join(refreshing) {
    this.#checkEndpoint(await this.#client.config.endpoint());
    const route = await refreshing;
    return this.obstacle ? undefined : route;
  }

  /** @param {Json} given */
  #checkEndpoint({ protocol, hostname, port, path }) {
    const address = `${protocol}//${hostname}:${port}${path}`;
    this.#address ||= address;
    if (address !== this.#address) this.obstacle ??= 'its endpoint changes from call to call';
  }

  /** Sets the route, or returns the obstacle. @param {Key} key @returns {Promise<string | undefined>} */
  async #connect(key) {
    const { config } = this.#client;
    try {
      this.#request = await signedWith(await rehearse(this.#client), config, key);
      const endpoint = endpointOf(this.#request, key);
      const network = await networkOf(config.requestHandler, endpoint);
      this.#correctsClock = !await config.disableClockSkewCorrection?.();
      /** @type {Skew} */
      const skew = {
        offsetMs: () => (this.#correctsClock && config.systemClockOffset) || 0,
        noteSuccess: (headers, _requestSentAt) => this.#correctsClock &&
          config.httpAuthSchemes[0].signer.successHandler?.({ statusCode: 200, headers }, { config, _requestSentAt }),
      };
      this.route ??= { signer: new Signer(key, endpoint), transport: new Transport(endpoint, network, this.#settings.bundles, skew) };
      return undefined;
    } catch (error) {
      return reasonOf(error);
    }
  }
}

module.exports = { Link };
