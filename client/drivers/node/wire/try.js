// One try of a call, from the queue to its answer. It ends once; later answers and errors are ignored.
'use strict';

const { timedOut } = require('../errors');
const { hooks } = require('../runtime');

/** @import { Call } from '../call' */
/** @import { Network } from '../sdk/handler' */
/** @import { Bill } from '../sdk/quota' */
/** @import { Headers } from './parser' */
/** @import { Signer } from './signer' */
/** @typedef {{status: number, headers: Headers, text: string, bundled?: boolean, cut?: Error}} Answer `cut` ended its body early. */

class Try {
  ended = false;
  /** The correction of the clock in its signature. */
  clockOffsetMs = 0;
  /** Its queue or its exchange. @type {{delete(each: Try): unknown} | undefined} */
  holder;
  /** @type {(() => void) | undefined} */
  onEnd;
  /** It is set while the try shares the fate of a bundle. @type {Bill | undefined} */
  bill;
  /** Whether a proxy has answered its whole bundle with an error. */
  hasErrorOfProxy = false;
  #startedClock = false;
  /** @type {((answer: Answer) => void) | undefined} */
  #resolve;
  /** @type {((error: unknown) => void) | undefined} */
  #reject;
  /** @type {NodeJS.Timeout | undefined} */
  #connectTimer;
  /** @type {NodeJS.Timeout | undefined} */
  #requestTimer;

  /** As in the SDK, the timeouts include the wait for a connection. @param {Call} call @param {Signer} signer @param {Network} network */
  constructor(call, signer, { name, relay, connectMs, requestMs, warnOfSlowRequest }) {
    this.call = call;
    this.number = call.tries;
    this.signer = signer;
    /** The caller's context, for monitors of HTTP. */
    this.scope = relay && new hooks.AsyncResource('FastpathTry');
    /** @type {Promise<Answer>} */
    this.outcome = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    if (connectMs) {
      this.#connectTimer = setTimeout(() => {
        this.abandon(timedOut(`no connection within the connectionTimeout of ${connectMs} ms${name.cause}`));
      }, connectMs);
    }
    if (requestMs) {
      this.#requestTimer = setTimeout(() => {
        const message = `a request has exceeded the configured ${requestMs} ms requestTimeout${name.cause}`;
        if (warnOfSlowRequest) warnOfSlowRequest(message);
        else this.abandon(timedOut(message, { code: 'ETIMEDOUT' }));
      }, requestMs);
    }
  }

  /** @param {number} clockOffsetMs */
  sent(clockOffsetMs) {
    this.clockOffsetMs = clockOffsetMs;
    this.#startedClock = this.call.noteSent();
    clearTimeout(this.#connectTimer);
  }

  /** The request handler had it, but found no connection. */
  unsent() {
    if (this.#startedClock && !this.ended) this.call.retryUntilMs = Infinity;
  }

  /** As in the SDK, requestTimeout does not cover the answer's body. */
  answerBegan() {
    clearTimeout(this.#requestTimer);
  }

  /** @param {Answer} answer */
  answer(answer) {
    if (answer.bundled && !this.ended) this.bill = undefined;
    this.#end();
    this.#resolve?.(answer);
  }

  /** @param {unknown} error */
  fail(error) {
    this.#end();
    this.#reject?.(error);
  }

  /** Fails it, and takes it out of its queue or exchange. @param {unknown} error */
  abandon(error) {
    const { holder } = this;
    this.fail(error);
    holder?.delete(this);
  }

  #end() {
    if (!this.ended) this.onEnd?.();
    this.ended = true;
    this.holder = undefined;
    clearTimeout(this.#connectTimer);
    clearTimeout(this.#requestTimer);
  }
}

module.exports = { Try };
