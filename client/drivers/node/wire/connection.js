// One connection, which carries one exchange at a time. While it is idle, it lets the process end.
'use strict';

const { nowMs } = require('../clock');
const { errorOfHandshake, reset, timedOut } = require('../errors');
const { net, tls } = require('../runtime');
const { Parser } = require('./parser');

/** @import { ConnectionOptions } from 'node:tls' */
/** @import { Exchange } from './exchange' */
/** @import { Network } from '../sdk/handler' */

const MAX_IDLE_MS = 30_000; // Gateways and balancers close idle connections later than this.
const MAX_IDLE_CONNECTIONS = 256; // In the whole process, which may accelerate and forget a client for each call.

/** The oldest is the first. @type {Set<Connection>} */
const idle = new Set();
/** All connections read into it, so bytes last only for one callback. @type {Buffer | undefined} */
let sharedBuffer;

/** Like an agent, it resumes the last session. @param {ConnectionOptions} options @param {Network['resumption']} resumption */
function connectTls(options, resumption = {}) {
  return tls.connect({ ...resumption, ...options })
    .on('session', (session) => { resumption.session = session; })
    .on('error', () => { resumption.session = undefined; });
}

class Connection {
  /** @type {{exchange: Exchange, parser: Parser} | undefined} */
  #current;
  #connected = false;
  #closed = false;
  #idleSinceMs = 0;
  #socket;
  #owner;

  /** @param {Network} network @param {{freed(connection: Connection): void, closed(connection: Connection): void}} owner */
  constructor({ secure, name, socketOptions, silenceMs, sockets, resumption }, owner) {
    const buffer = (sharedBuffer ??= Buffer.allocUnsafe(64 << 10));
    const options = { ...socketOptions, onread: { buffer, callback: (/** @type {number} */ count) => this.#read(buffer.subarray(0, count)) } };
    const socket = secure ? connectTls(options, resumption) : net.connect(options);
    this.#socket = socket;
    this.#owner = owner;
    sockets.add(socket);
    socket.setTimeout(silenceMs, () => this.close(timedOut(`the socket timed out after ${silenceMs} ms of inactivity${name.cause}`)));
    socket.once(secure ? 'secureConnect' : 'connect', () => {
      socket.setNoDelay(true).setKeepAlive(true, socketOptions.keepAliveInitialDelay);
      this.#connected = true;
      this.#write();
    });
    socket.on('data', (bytes) => this.#read(bytes)); // A mock's socket may ignore `onread`.
    socket.on('error', (error) => this.close(this.#connected ? error : errorOfHandshake(error)));
    socket.on('end', () => (this.#current?.parser.endsWithClose ? this.#finish() : this.close()));
    socket.on('close', () => {
      sockets.delete(socket);
      this.close();
    });
  }

  /** The age is judged at the use, because a frozen process runs no timers. */
  get usable() {
    return this.#socket.writable && nowMs() - this.#idleSinceMs < MAX_IDLE_MS;
  }

  /** @param {Exchange} exchange */
  start(exchange) {
    this.#current = { exchange, parser: new Parser(exchange) };
    exchange.connection = this;
    idle.delete(this);
    this.#socket.ref();
    if (this.#connected) this.#write();
  }

  /** Fails the tries that have no answer yet. @param {Error} [error] */
  close(error) {
    if (this.#closed) return;
    this.#closed = true;
    idle.delete(this);
    this.#socket.destroy();
    this.#release()?.fail(error ?? reset('socket hang up'));
    this.#owner.closed(this);
  }

  #write() {
    try {
      const request = this.#current?.exchange.request();
      if (request) this.#socket.write(`POST ${request.path} HTTP/1.1\r\n${request.lines}\r\n${request.body}`);
    } catch (error) {
      this.close(/** @type {Error} */ (error));
    }
  }

  /** @param {Buffer} bytes */
  #read(bytes) {
    try {
      if (!this.#current) this.close();
      else if (this.#current.parser.feed(bytes)) this.#finish();
    } catch (error) {
      this.close(/** @type {Error} */ (error));
    }
    return true;
  }

  #finish() {
    const reusable = this.#current?.parser.reusable && !this.#socket.writableLength;
    this.#release()?.end();
    if (!reusable) return this.close();
    this.#socket.unref();
    this.#idleSinceMs = nowMs();
    this.#owner.freed(this);
    if (idle.add(this).size > MAX_IDLE_CONNECTIONS) idle.values().next().value?.close();
  }

  #release() {
    const exchange = this.#current?.exchange;
    this.#current = undefined;
    if (exchange) exchange.connection = undefined;
    return exchange;
  }
}

module.exports = { Connection };
