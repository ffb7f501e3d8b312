// Takes the place of a connection, and gives each exchange to the SDK's request handler. So monitors and mocks of HTTP see each
// request or bundle, and any agent can carry it.
'use strict';

const { nowMs } = require('../clock');
const { timedOut } = require('../errors');

/** @import { Exchange } from './exchange' */
/** @import { Headers } from './parser' */
/** @typedef {(headers: Headers, body: string, abortSignal: AbortSignal) => Promise<{response: any}>} Handle */

/** After an error of these system calls, no byte has left. @param {any} error @returns {boolean} */
const neverConnected = (error) => error?.errors?.every(neverConnected) ?? /^(?:connect|getaddrinfo)$/.test(error?.syscall);

/** @param {string} lines */
function headersOf(lines) {
  /** @type {Headers} */
  const headers = {};
  for (const line of lines.split('\r\n')) {
    const colon = line.indexOf(':');
    if (colon > 0) headers[line.slice(0, colon)] = line.slice(colon + 1);
  }
  return headers;
}

class Relay {
  usable = true;
  #handle;
  #owner;

  /** @param {Handle} handle @param {{freed(relay: Relay): void}} owner */
  constructor(handle, owner) {
    this.#handle = handle;
    this.#owner = owner;
  }

  /** A monitor takes the request for a part of its first call. @param {Exchange} exchange */
  start(exchange) {
    void exchange.inScopeOfCall(() => this.#carry(exchange));
  }

  close() {}

  /** @param {Exchange} exchange */
  async #carry(exchange) {
    const stop = new AbortController();
    exchange.connection = { close: () => stop.abort() };
    try {
      const request = exchange.request();
      if (!request) return;
      const { statusCode, headers, body } = await this.#ask(exchange, request, stop);
      exchange.head(statusCode, headers);
      await new Promise((resolve, reject) => {
        body.on('error', reject).on('end', resolve).on('close', () => reject(timedOut('the answer was cut', { code: 'ECONNRESET' })));
        body.on('data', (/** @type {Buffer} */ bytes) => {
          try {
            exchange.data(bytes);
          } catch (error) {
            body.destroy(error);
          }
        });
      });
      exchange.end();
    } catch (/** @type {any} */ error) {
      if (neverConnected(error)) exchange.noteUnsent();
      exchange.fail(error, true);
    } finally {
      exchange.connection = undefined;
      this.#owner.freed(this);
    }
  }

  /** The request may wait in the agent for a socket, and a write's retry must not leave from there too late.
   * @param {Exchange} exchange @param {{lines: string, body: string}} request @param {AbortController} stop */
  async #ask(exchange, { lines, body }, stop) {
    const leftMs = exchange.sendUntilMs - nowMs();
    const timer = leftMs === Infinity ? undefined : setTimeout(() => {
      exchange.expire();
      stop.abort();
    }, leftMs);
    try {
      return (await this.#handle(headersOf(lines), body, stop.signal)).response;
    } finally {
      clearTimeout(timer);
    }
  }
}

module.exports = { Relay };
