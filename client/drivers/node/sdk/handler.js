// Reads the timeouts and the agent's settings from the SDK's NodeHttpHandler. If the driver could not connect as that handler
// does, or a hook of HTTP would miss it, the handler carries the driver's requests.
'use strict';

const { http, https, net } = require('../runtime');
const { Name } = require('../wire/names');
const { isWrapped } = require('./stack');

/** @import { Socket, TcpNetConnectOpts } from 'node:net' */
/** @import { Handle } from '../wire/relay' */
/** @import { Endpoint } from './rehearsal' */
/** @import { Json } from './values' */
/**
 * @typedef {object} Network A time of 0 means no limit.
 * @property {Handle} [relay] If it is set, the driver has no sockets of its own.
 * @property {boolean} mocked A mock would not recognise its call within a bundle, and might pass that on to the real server.
 * @property {() => boolean} agentChanged Whether the driver's own sockets would now miss a hook in the agent.
 * @property {boolean} secure
 * @property {TcpNetConnectOpts} socketOptions They include those of TLS.
 * @property {{session?: Buffer}} [resumption] The last session of TLS, unless the agent keeps none.
 * @property {Name} name It looks the host up, unless the agent has a `lookup`.
 * @property {number} maxConnections
 * @property {number} connectMs
 * @property {number} silenceMs
 * @property {number} requestMs
 * @property {(message: string) => void} [warnOfSlowRequest] If it is set, a request goes on after `requestMs`.
 * @property {Set<Socket>} sockets The client's `destroy` closes them.
 */

const KNOWN_SETTINGS = new Set([
  'connectionTimeout', 'defaultSocketTimeout', 'httpAgent', 'httpAgentProvider', 'httpsAgent', 'logger', 'requestTimeout',
  'socketAcquisitionWarningTimeout', 'socketTimeout', 'throwOnRequestTimeout',
]);

const AGENT_METHODS = ['addRequest', 'createConnection', 'createSocket'];
const MAX_RELAYS = 50; // For an agent that does not tell its limit. The SDK's default is the same.

const httpFunctions = () => [
  http.request, https.request, net.Socket.prototype.connect, http.ClientRequest, Reflect.get(http.Agent.prototype, 'addRequest'),
  Reflect.get(http.Agent.prototype, 'createConnection'), Reflect.get(https.Agent.prototype, 'createConnection'),
];

/** Of jest, vitest, node:test or sinon. @param {Json} method */
const isSpy = (method) => Boolean(method.mock || method.isSinonProxy);

/** Monitors wrap the outer functions of HTTP. Mocks, such as nock and Mock Service Worker, replace the inner ones. */
function hooksOfHttp() {
  const [request, secureRequest, connect, ClientRequest, addRequest, ...creators] = httpFunctions();
  const mocked = isWrapped(ClientRequest, /defaultPort/) || isWrapped(addRequest, /maxTotalSockets/) || [request, secureRequest].some(isSpy);
  const watched = isWrapped(connect, /lookupAndConnect/) || creators.some((each) => each && isWrapped(each, /normalizeArgs|tls\.connect/)) ||
    [request, secureRequest].some((each) => isWrapped(each, /ClientRequest(?:\(url, options, cb\)|, args\)|\(\.\.\.args\))/));
  return { mocked, watched };
}

/** Throws the reason if it is not the SDK's. @param {Json} handler */
function checkHandler(handler) {
  const stock = Object.hasOwn(Object.getPrototypeOf(handler), 'resolveDefaultConfig') && handler.configProvider;
  if (!stock || isWrapped(handler.handle, /httpsAgent/)) throw new Error("its requestHandler is not the SDK's NodeHttpHandler");
}

/** @type {WeakMap<object, Set<Socket>>} */
const socketsByHandler = new WeakMap();

/** A document client's `destroy` does nothing, but that of its inner client reaches the handler. @param {Json} handler */
function socketsOf(handler) {
  const known = socketsByHandler.get(handler);
  if (known) return known;
  /** @type {Set<Socket>} */
  const sockets = new Set();
  const destroy = handler.destroy.bind(handler);
  handler.destroy = () => {
    for (const socket of sockets) socket.destroy();
    destroy();
  };
  socketsByHandler.set(handler, sockets);
  return sockets;
}

/** @param {Json} agent */
const hasOwnMethods = (agent) => AGENT_METHODS.some((name) => Object.hasOwn(agent, name));

/** It is false, for example, for a proxy's agent. @param {Json} agent @param {boolean} secure */
function connectsPlainly(agent, secure) {
  const isStock = !hasOwnMethods(agent) && Object.getPrototypeOf(agent) === (secure ? https : http).Agent.prototype;
  return isStock && !agent.options.proxyEnv && !agent.options.socketPath;
}

/** @param {Json} handler @param {any} sample The rehearsed request. @returns {Handle} */
function relayOf(handler, sample) {
  const { method, protocol, hostname, port, path } = sample;
  return (headers, body, abortSignal) => handler.handle(new sample.constructor({ method, protocol, hostname, port, path, headers, body }), { abortSignal });
}

/** @param {Json} settings */
function timeoutsOf(settings) {
  const limit = (/** @type {number} */ ms) => (Number.isFinite(Number(ms)) && ms > 0 ? Number(ms) : 0);
  const connectMs = limit(settings.connectionTimeout);
  // In older handlers, requestTimeout limits the silence of the socket.
  if (!('throwOnRequestTimeout' in settings)) return { connectMs, silenceMs: limit(settings.requestTimeout), requestMs: 0 };
  const warn = (/** @type {string} */ message) => (settings.logger ?? console).warn?.(`${message}; throwOnRequestTimeout makes this an error`);
  return {
    connectMs,
    silenceMs: limit(settings.socketTimeout ?? settings.defaultSocketTimeout),
    requestMs: limit(settings.requestTimeout),
    warnOfSlowRequest: settings.throwOnRequestTimeout ? undefined : warn,
  };
}

/** @param {Json} handler @param {Endpoint} endpoint @param {Json} sample The rehearsed request. @returns {Promise<Network>} */
async function networkOf(handler, { secure, hostname, port }, sample) {
  const { configProvider } = handler;
  const settings = await configProvider;
  if (configProvider === handler.configProvider) handler.config ??= settings; // As its first request does, for `httpHandlerConfigs`.
  const agent = secure ? settings.httpsAgent : settings.httpAgent ??= await settings.httpAgentProvider();
  const { mocked, watched } = hooksOfHttp();
  const isKnown = Object.keys(settings).every((name) => settings[name] === undefined || KNOWN_SETTINGS.has(name));
  const servername = net.isIP(hostname) ? '' : hostname;
  const timeouts = timeoutsOf(settings);
  const name = new Name([timeouts.connectMs, timeouts.silenceMs, timeouts.requestMs]);
  const relays = mocked || watched || !isKnown || !connectsPlainly(agent, secure);
  return {
    relay: relays ? relayOf(handler, sample) : undefined,
    mocked,
    agentChanged: () => !relays && hasOwnMethods(agent),
    secure,
    name,
    socketOptions: { host: hostname, port, servername, lookup: name.lookup, keepAliveInitialDelay: agent.keepAliveMsecs, ...agent.options },
    resumption: agent.maxCachedSessions ? {} : undefined,
    maxConnections: Math.min(agent.maxSockets, agent.maxTotalSockets) || MAX_RELAYS,
    sockets: socketsOf(handler),
    ...timeouts,
  };
}

module.exports = { checkHandler, httpFunctions, networkOf };
