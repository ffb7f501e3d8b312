// Reads the timeouts and the agent's settings from the SDK's NodeHttpHandler. The functions throw the reason if the driver
// could not connect as that handler does.
'use strict';

const http = require('node:http');
const https = require('node:https');
const net = require('node:net');
const { Name } = require('../wire/names');
const { isWrapped } = require('./hooks');

/** @import { Endpoint } from './rehearsal' */
/** @import { Json } from './values' */
/**
 * @typedef {object} Network A time of 0 means no limit.
 * @property {boolean} secure
 * @property {net.TcpNetConnectOpts} socketOptions They include those of TLS.
 * @property {{session?: Buffer}} [resumption] The last session of TLS, unless the agent keeps none.
 * @property {Name} name It looks the host up, unless the agent has a `lookup`.
 * @property {number} maxConnections
 * @property {number} connectMs
 * @property {number} silenceMs
 * @property {number} requestMs
 * @property {(message: string) => void} [warnOfSlowRequest] If it is set, a request goes on after `requestMs`.
 * @property {Set<net.Socket>} sockets The client's `destroy` closes them.
 */

const KNOWN_SETTINGS = new Set([
  'connectionTimeout', 'defaultSocketTimeout', 'httpAgent', 'httpAgentProvider', 'httpsAgent', 'logger', 'requestTimeout',
  'socketAcquisitionWarningTimeout', 'socketTimeout', 'throwOnRequestTimeout',
]);

/** @param {Json} handler @param {readonly string[]} skipped */
function checkHandler(handler, skipped) {
  const stock = Object.hasOwn(Object.getPrototypeOf(handler), 'resolveDefaultConfig') && handler.configProvider;
  if (!stock || isWrapped(handler.handle, /httpsAgent/)) throw new Error("its requestHandler is not the SDK's NodeHttpHandler");
  const wrapped = isWrapped(Reflect.get(http.Agent.prototype, 'addRequest'), /freeSockets/) ||
    [http, https].some(({ request }) => isWrapped(request, /ClientRequest(?:\(url, options, cb\)|, args\)|\(\.\.\.args\))/));
  if (wrapped && !skipped.includes('http.request')) throw new Error('the function "http.request" of Node.js is wrapped');
}

/** @type {WeakMap<object, Set<net.Socket>>} */
const socketsByHandler = new WeakMap();

/** A document client's `destroy` does nothing, but that of its inner client reaches the handler. @param {Json} handler */
function socketsOf(handler) {
  const known = socketsByHandler.get(handler);
  if (known) return known;
  /** @type {Set<net.Socket>} */
  const sockets = new Set();
  const destroy = handler.destroy.bind(handler);
  handler.destroy = () => {
    for (const socket of sockets) socket.destroy();
    destroy();
  };
  socketsByHandler.set(handler, sockets);
  return sockets;
}

/** @param {Json} settings @param {boolean} secure @returns {Promise<Json>} */
async function agentOf(settings, secure) {
  const agent = secure ? settings.httpsAgent : settings.httpAgent ?? await settings.httpAgentProvider();
  const changed = ['addRequest', 'createConnection', 'createSocket'].some((name) => Object.hasOwn(agent, name));
  if (changed || Object.getPrototypeOf(agent) !== (secure ? https : http).Agent.prototype || agent.options.proxyEnv || agent.options.socketPath) {
    throw new Error(`its ${secure ? 'httpsAgent' : 'httpAgent'} connects in its own way, for example through a proxy`);
  }
  return agent;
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

/** @param {Json} handler @param {Endpoint} endpoint @returns {Promise<Network>} */
async function networkOf(handler, { secure, hostname, port }) {
  const settings = await handler.configProvider;
  const unknown = Object.keys(settings).find((name) => settings[name] !== undefined && !KNOWN_SETTINGS.has(name));
  if (unknown) throw new Error(`its requestHandler has the unknown setting ${unknown}`);
  const agent = await agentOf(settings, secure);
  const servername = net.isIP(hostname) ? '' : hostname;
  const timeouts = timeoutsOf(settings);
  const name = new Name([timeouts.connectMs, timeouts.silenceMs, timeouts.requestMs]);
  return {
    secure,
    name,
    socketOptions: { host: hostname, port, servername, lookup: name.lookup, keepAliveInitialDelay: agent.keepAliveMsecs, ...agent.options },
    resumption: agent.maxCachedSessions ? {} : undefined,
    maxConnections: Math.min(agent.maxSockets, agent.maxTotalSockets),
    sockets: socketsOf(handler),
    ...timeouts,
  };
}

module.exports = { checkHandler, networkOf };
