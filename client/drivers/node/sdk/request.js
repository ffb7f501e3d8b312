// The unsigned request that an accelerated call shows to hooks, and what they may change in it.
'use strict';

/** @import { Headers } from '../wire/parser' */
/** @import { Json } from './values' */

const PLACE = ['method', 'protocol', 'hostname', 'port', 'path', 'username', 'password', 'fragment'];
/** A single request takes these along. A bundle has only each call's trace id. */
const CARRIED = /^(?:traceparent|tracestate|baggage|x-amzn-trace-id|sentry-trace|user-agent|x-amz-user-agent)$/;
const PRINTABLE = /^[ -~]+$/;

class Draft {
  /** The headers that hooks have added. @type {Headers} */
  added = {};
  #sample;
  #headers;
  #body;

  /** @param {any} sample The rehearsed request. @param {string} operation @param {string} body */
  constructor(sample, operation, body) {
    const { method, protocol, hostname, port, path, headers } = sample;
    this.#sample = sample;
    this.#body = body;
    /** @type {Headers} */
    this.#headers = {
      'content-type': headers['content-type'],
      'x-amz-target': `DynamoDB_20120810.${operation}`,
      'x-amz-user-agent': headers['x-amz-user-agent'],
      'user-agent': headers['user-agent'],
    };
    this.request = new sample.constructor({
      method, protocol, hostname, port, path, headers: { ...this.#headers }, body: typeof sample.body === 'string' ? body : Buffer.from(body),
    });
  }

  /** Returns the part that hooks have changed, if the driver cannot send it. @param {Json} request @returns {string | undefined} */
  changeIn(request) {
    if (PLACE.some((name) => request[name] !== this.#sample[name]) || Object.keys(request.query ?? {}).length) return 'address';
    if ((Buffer.isBuffer(request.body) ? request.body.toString() : request.body) !== this.#body) return 'body';
    /** @type {Headers} */
    const expected = { ...this.#headers, host: this.#sample.headers.host, 'content-length': String(Buffer.byteLength(this.#body)) };
    this.added = {};
    for (const name in { ...expected, ...request.headers }) {
      const value = request.headers[name];
      if (value === expected[name]) continue;
      const lower = name.toLowerCase();
      if (!CARRIED.test(lower) || typeof value !== 'string' || !PRINTABLE.test(value)) return `header ${name}`;
      this.added[lower === 'x-amzn-trace-id' ? 'X-Amzn-Trace-Id' : lower] = value;
    }
    return undefined;
  }
}

module.exports = { Draft };
