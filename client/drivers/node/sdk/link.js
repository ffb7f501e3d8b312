// What the driver knows about a client, for as long as the program does not change the client's settings or hooks of HTTP.
'use strict';

const { lack } = require('../runtime');
const { Signer, flawOf } = require('../wire/signer');
const { Transport } = require('../wire/transport');
const { checkHandler, httpFunctions, networkOf } = require('./handler');
const { reasonOf } = require('./hooks');
const { shareBill } = require('./quota');
const { endpointOf, rehearse, signedWith } = require('./rehearsal');
const { Draft } = require('./request');
const { isWrapped } = require('./stack');

/** @import { Settings } from '../options' */
/** @import { Headers } from '../wire/parser' */
/** @import { Key } from '../wire/signer' */
/** @import { Skew } from '../wire/transport' */
/** @import { Try } from '../wire/try' */
/** @import { Hooks } from './hooks' */
/** @import { Bill } from './quota' */
/** @import { Json } from './values' */
/** @typedef {{signer: Signer, transport: Transport}} Route */

/** @param {Json} config @param {Hooks} hooks @returns {unknown[]} */
const partsOf = (config, hooks) => [
  hooks.stockNames, config.region, config.signer, config.endpointProvider, config.requestHandler, config.requestHandler?.handle,
  config.requestHandler?.configProvider, config.httpAuthSchemes?.[0]?.signer?.sign, config.protocol?.serializeRequest,
  ...httpFunctions(),
];

/** Throws the reason if the client has code that the driver would leave out. @param {Json} config */
function checkConfig(config) {
  checkHandler(config.requestHandler);
  if (isWrapped(config.endpointProvider, /endpointParams[^]*logger:/)) throw new Error('it has its own endpointProvider');
  if (isWrapped(config.signer, /signerConstructor/) || config.signerConstructor) throw new Error('it has its own signer');
  // Datadog wraps deserializeResponse, so that is no obstacle.
  if (Object.hasOwn(Object(config.protocol), 'serializeRequest')) throw new Error("its protocol's serializeRequest was replaced");
  if (config.isClientEndpointDiscoveryEnabled) throw new Error('it sets endpointDiscoveryEnabled');
}

class Link {
  /** Why the client is not accelerated. Once set, it stays. @type {string | undefined} */
  obstacle;
  /** Why the latest credentials are left to the SDK. @type {string | undefined} */
  flaw;
  /** @type {Route | undefined} */
  route;
  inLambda = Boolean(globalThis.process?.env?.AWS_LAMBDA_FUNCTION_NAME);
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
  #detectRecursion;

  /** @param {Json} client @param {Hooks} hooks @param {Settings} settings */
  constructor(client, hooks, settings) {
    this.#client = client;
    this.#settings = settings;
    this.#detectRecursion = hooks.entries.find(({ name }) => name === 'recursionDetectionMiddleware')?.middleware;
    this.obstacle = lack;
    if (lack) return;
    try {
      this.#parts = partsOf(client.config, hooks);
      checkConfig(client.config);
    } catch (error) {
      this.obstacle = reasonOf(error);
    }
  }

  /** @param {Hooks} hooks */
  isCurrent(hooks) {
    const known = this.#parts;
    if (this.route?.transport.network.agentChanged()) return false;
    return !known || partsOf(this.#client.config, hooks).every((part, index) => part === known[index]);
  }

  /** @param {string} operation @param {string} body */
  draftOf(operation, body) {
    return new Draft(this.#request, operation, body);
  }

  /** Through a call's context, a hook can give the SDK another signer. @param {Json} context */
  changeIn(context) {
    const scheme = context.__smithy_context?.selectedHttpAuthScheme;
    return scheme && scheme.signer !== this.#client.config.httpAuthSchemes[0].signer ? 'signer' : undefined;
  }

  /** @param {object} error @param {Bill} bill */
  shareBill(error, bill) {
    return shareBill(this.#client.config, error, bill);
  }

  /**
   * Returns the route with the current credentials, or nothing if there is an obstacle or a flaw. Calls that start together share the work.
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
    return this.#detectRecursion?.(async ({ request }) => request.headers, {})({ request: { ...this.#request, headers } });
  }

  async #load() {
    const { config } = this.#client;
    const key = await config.credentials();
    const given = await config.endpoint?.();
    this.flaw = this.route?.signer.has(key) ? undefined : flawOf(key);
    if (this.flaw) return undefined;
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
      const network = await networkOf(config.requestHandler, endpoint, this.#request);
      this.#correctsClock = !await config.disableClockSkewCorrection?.();
      /** @type {Skew} */
      const skew = {
        offsetMs: () => (this.#correctsClock && config.systemClockOffset) || 0,
        noteSuccess: (headers, _requestSentAt) => this.#correctsClock &&
          config.httpAuthSchemes[0].signer.successHandler?.({ statusCode: 200, headers }, { config, _requestSentAt }),
      };
      this.route ??= { signer: new Signer(key, endpoint), transport: new Transport(network, this.#settings.bundles, skew) };
      return undefined;
    } catch (error) {
      return reasonOf(error);
    }
  }
}

module.exports = { Link };
