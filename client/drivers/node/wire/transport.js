// The queues and connections for one endpoint. The tries of one turn of the event loop share bundles.
// The option maxPending limits the queues, and the agent's maxSockets the connections and the tries on them.
'use strict';

const { inNextTurn, nowMs } = require('../clock');
const { errorOfCall } = require('../errors');
const { Connection } = require('./connection');
const { Exchange } = require('./exchange');
const { Relay } = require('./relay');

/** @import { Network } from '../sdk/handler' */
/** @import { Try } from './try' */
/** @typedef {{offsetMs(): number, noteSuccess(headers: object, sentAtMs: number): void}} Skew The SDK's correction of its clock. */

const BUNDLED = new Set(['GetItem', 'PutItem', 'UpdateItem', 'DeleteItem', 'Query', 'TransactGetItems', 'TransactWriteItems']);
const MAX_BUNDLE_CALLS = 128;
const MAX_BUNDLE_BYTES = 256 << 10;
const MAX_BUNDLED_LENGTH = 16 << 10; // A longer request travels alone.
const LINE_BYTES = 160; // At most, without the parameters.
const TRIES_PER_SOCKET = 4; // On average. With a full bundle on each socket, one Promise.all would overload a node.
const REFUSED_MS = 60_000; // How long no bundles are sent after a refusal.

class Queue {
  /** @type {Set<Try>} */
  #tries = new Set();

  get size() {
    return this.#tries.size;
  }

  /** Returns the try's holder. @param {Try} each */
  add(each) {
    return this.#tries.add(each);
  }

  /** Removes the first tries that fit one request. @param {number} most */
  take(most) {
    /** @type {Try[]} */
    const tries = [];
    let bytes = 0;
    for (const each of this.#tries) {
      bytes += LINE_BYTES + 3 * each.call.body.length; // UTF-8 has at most three bytes for a unit of UTF-16.
      if (tries.length && (tries.length >= most || bytes > MAX_BUNDLE_BYTES || each.signer !== tries[0].signer)) break;
      tries.push(each);
    }
    // In V8 a cleared set's old table points to its next. That chain would keep every answer alive until a full collection.
    if (tries.length === this.size) this.#tries = new Set();
    else for (const each of tries) this.#tries.delete(each);
    return tries;
  }
}

class Transport {
  // Reads travel apart from writes, since a gateway gathers answers and a write waits for the disk.
  #reads = new Queue();
  #writes = new Queue();
  #singles = new Queue();
  #queues = [this.#writes, this.#reads, this.#singles];
  #turn = 0;
  /** @type {(Connection | Relay)[]} */
  #idle = [];
  #connections = 0;
  #scheduled = false;
  #announced = false;
  #singlyUntilMs;
  /** How many more tries may leave the queues. */
  #room;

  /** @param {Network} network @param {boolean} bundles @param {Skew} skew */
  constructor(network, bundles, skew) {
    this.network = network;
    this.skew = skew;
    this.#room = Math.max(MAX_BUNDLE_CALLS, TRIES_PER_SOCKET * network.maxConnections);
    this.#singlyUntilMs = bundles && !network.mocked ? 0 : Infinity;
  }

  get bundles() {
    return this.#announced && (!this.#singlyUntilMs || nowMs() > this.#singlyUntilMs);
  }

  /** @param {Try} each */
  send(each) {
    const { operation, body, id, goesAlone } = each.call;
    if (goesAlone || !BUNDLED.has(operation) || body.length > MAX_BUNDLED_LENGTH) each.holder = this.#singles.add(each);
    else each.holder = (id ? this.#writes : this.#reads).add(each);
    this.#schedule();
  }

  pauseBundles() {
    this.#singlyUntilMs = nowMs() + REFUSED_MS;
  }

  /** Takes back the tries of a bundle that a server has refused. @param {Try[]} tries */
  sendSingly(tries) {
    this.pauseBundles();
    for (const each of tries) Object.assign(each, { holder: this.#singles.add(each), onEnd: undefined });
    this.#room += tries.length;
    this.#schedule();
  }

  /** An error without the header may be a proxy's, and says nothing. @param {number} status @param {string | undefined} versions */
  noteAnnouncement(status, versions) {
    if (versions || status === 200) this.#announced = /(?:^|,) *1 *(?:,|$)/.test(versions ?? '');
  }

  /** @param {Connection | Relay} connection */
  freed(connection) {
    this.#idle.push(connection);
    this.#schedule();
  }

  /** @param {Connection} connection */
  closed(connection) {
    this.#connections -= 1;
    this.#idle = this.#idle.filter((each) => each !== connection);
    this.#schedule();
  }

  get #waiting() {
    return this.#reads.size + this.#writes.size + this.#singles.size;
  }

  #schedule() {
    if (this.#scheduled || !this.#waiting) return;
    this.#scheduled = true;
    inNextTurn(this.#flush);
  }

  #makeRoom = () => {
    this.#room += 1;
    this.#schedule();
  };

  /** The queues take turns, so that none starves while connections are scarce. */
  #flush = () => {
    this.#scheduled = false;
    while (this.#waiting && this.#room >= 1 && (this.#idle.length || this.#connections < this.network.maxConnections)) {
      this.#turn = (this.#turn + 1) % this.#queues.length;
      const queue = this.#queues[this.#turn];
      if (!queue.size) continue;
      const tries = queue.take(queue !== this.#singles && this.bundles ? Math.min(MAX_BUNDLE_CALLS, this.#room) : 1);
      this.#room -= tries.length;
      for (const each of tries) each.onEnd = this.#makeRoom;
      try {
        this.#connection().start(new Exchange(tries, this));
      } catch (error) { // For example, the agent has an invalid certificate.
        for (const each of tries) each.fail(errorOfCall(/** @type {Error} */ (error)));
      }
    }
  };

  #connection() {
    for (let idle; (idle = this.#idle.pop()); idle.close()) {
      if (idle.usable) return idle;
    }
    const connection = this.network.relay ? new Relay(this.network.relay, this) : new Connection(this.network, this);
    this.#connections += 1;
    return connection;
  }
}

module.exports = { Transport };
