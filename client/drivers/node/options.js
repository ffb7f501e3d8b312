// Checks the options of accelerate(), and fills in their defaults.
'use strict';

/** @import { CacheOptions, Options } from './index.d.ts' */
/** @typedef {Required<Omit<Options, 'trace' | 'cache'>> & Pick<Options, 'trace'> & {cache: [string, Required<CacheOptions>][]}} Settings */

const MAX_PENDING = 1_000_000; // Without the driver, a process runs out of memory before it has so many calls.
const CACHE_BYTES = 16 << 20;

/** @param {unknown} holds @param {string} name @param {string} rule */
function expect(holds, name, rule) {
  if (!holds) throw new TypeError(`accelerate(): the option ${name} ${rule}`);
}

/** @param {string} table @param {CacheOptions} options @returns {[string, Required<CacheOptions>]} */
function checkedCache(table, options) {
  const { maxAgeMs, maxBytes = CACHE_BYTES, ...rest } = options ?? {};
  for (const name of Object.keys(rest)) expect(false, `cache.${table}.${name}`, 'is unknown');
  expect(!table.startsWith('arn:'), 'cache', 'takes names of tables, not ARNs');
  expect(Number.isFinite(maxAgeMs) && maxAgeMs > 0, `cache.${table}.maxAgeMs`, 'must be a positive number');
  expect(Number.isFinite(maxBytes) && maxBytes > 0, `cache.${table}.maxBytes`, 'must be a positive number');
  return [table, { maxAgeMs, maxBytes }];
}

/** @param {Options} options @returns {Settings} */
function checkedOptions(options) {
  const { required = false, bundles = true, maxPending = MAX_PENDING, skipMiddleware = [], trace, cache = {}, ...rest } = options;
  for (const name of Object.keys(rest)) expect(false, name, 'is unknown');
  expect(typeof required === 'boolean', 'required', 'must be true or false');
  expect(typeof bundles === 'boolean', 'bundles', 'must be true or false');
  expect(typeof maxPending === 'number' && maxPending >= 1, 'maxPending', 'must be a number of at least 1');
  expect(Array.isArray(skipMiddleware), 'skipMiddleware', 'must be an array of names');
  expect(trace === undefined || typeof trace === 'function', 'trace', 'must be a function');
  expect(cache?.constructor?.name === 'Object', 'cache', 'must be an object with a member for each table');
  return { required, bundles, maxPending, skipMiddleware, trace, cache: Object.entries(cache).map((entry) => checkedCache(...entry)) };
}

module.exports = { checkedOptions };
