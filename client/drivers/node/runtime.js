// The modules of Node.js. A program that was bundled as an ES module has no `require`, and a browser has none of them.
// The other files load in any case, so that the SDK can serve there.
'use strict';

const builtins = require('./builtins');

/** @type {string[]} */
const missing = [];

/** @template T @param {string} name @param {() => T} required @returns {T} */
function load(name, required) {
  let found;
  try {
    found = required();
  } catch {
    found = Reflect.get(globalThis.process ?? {}, 'getBuiltinModule')?.(name);
  }
  if (found && Object.keys(found).length) return found;
  missing.push(name);
  return /** @type {T} */ ({});
}

const crypto = load('node:crypto', builtins.crypto);
const dns = load('node:dns', builtins.dns);
const hooks = load('node:async_hooks', builtins.hooks);
const http = load('node:http', builtins.http);
const https = load('node:https', builtins.https);
const net = load('node:net', builtins.net);
const perf = load('node:perf_hooks', builtins.perf);
const stream = load('node:stream', builtins.stream);
const threads = load('node:worker_threads', builtins.threads);
const timers = load('node:timers', builtins.timers);
const tls = load('node:tls', builtins.tls);

/** Why no client can be accelerated here. */
const lack = missing.length ? `its runtime or bundle lacks the module ${missing[0]}` : undefined;

/** @param {string} message @param {string} code */
function warn(message, code) {
  if (typeof globalThis.process?.emitWarning === 'function') process.emitWarning(message, { code });
  else console.warn(`[${code}] ${message}`);
}

module.exports = { crypto, dns, hooks, http, https, lack, net, perf, stream, threads, timers, tls, warn };
