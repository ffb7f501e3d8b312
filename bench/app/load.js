// Runs operations in an open or a closed loop, and tallies each in the second in which it was due, however late it ends.
'use strict';

const { setTimeout: sleep } = require('node:timers/promises');

/** @import { Trace } from './monitors' */
/** @typedef {{gets: number, stale: number}} Reads */
/** @typedef {{name: string, run: (reads: Reads) => Promise<unknown>}} Operation */
/**
 * `micros` counts the successes by their latency, and `failures` the others by their error's name.
 * @typedef {Reads & {begun: number, micros: Record<number, number>, failures: Record<string, number>}} Tally
 */

const OUTSTANDING_LIMIT = 4096;
const OPERATIONS_PER_TRACE = 5;
const DRAIN_LIMIT_MS = 60_000;
// Node's timers count whole milliseconds. Without this allowance, their rounding would hide the differences between quick stores.
const TIMER_SLACK_MS = 2;

/** Rounds to three digits, which bounds a tally's size. @param {number} ms */
const microsOf = (ms) => Math.round(Number((1000 * ms).toPrecision(3)));

class Load {
  /** @type {Record<string, Tally>[]} By second and operation. */
  #seconds = [];
  /** @type {Record<string, string>} The first message of each error. */
  #messages = {};
  #outstanding = 0;
  #done = 0; // The successes before the end, which give the rate.
  #rate = 0;
  #start = performance.now();

  /** The time runs from now on. @param {() => Operation} next @param {number} seconds */
  constructor(next, seconds) {
    this.next = next;
    this.end = this.#start + 1000 * seconds;
  }

  /** Begins no operation that is due later than now. */
  stop() {
    this.end = Math.min(this.end, performance.now());
  }

  /** Changes the rate of the open loop. Returns the successes so far. @param {number} rate */
  setRate(rate) {
    this.#rate = rate;
    return this.#done;
  }

  /** Operations arrive at random, whether or not earlier ones have ended. @param {number} rate A second. */
  async open(rate) {
    this.#rate = rate;
    const gap = () => (-1000 * Math.log(1 - Math.random())) / this.#rate;
    for (let due = this.#start + gap(); due < this.end; due += gap()) {
      const early = due - performance.now();
      if (early > 0) await sleep(early);
      this.#run(due);
    }
    return this.#finish();
  }

  /** @param {number} callers Each always has one operation in flight. @param {Trace} [trace] */
  closed(callers, trace) {
    const operate = async (most = Infinity) => {
      for (let now = performance.now(), count = 0; now < this.end && count < most; now = performance.now(), count += 1) await this.#run(now);
    };
    const call = async () => {
      while (performance.now() < this.end) await (trace ? trace(() => operate(OPERATIONS_PER_TRACE)) : operate());
    };
    for (let i = 0; i < callers; i += 1) call();
    return this.#finish();
  }

  /** @param {number} due */
  async #run(due) {
    const { name, run } = this.next();
    const second = (this.#seconds[Math.floor((due - this.#start) / 1000)] ??= {});
    const tally = (second[name] ??= { begun: 0, gets: 0, stale: 0, micros: {}, failures: {} });
    const begun = Math.min(performance.now(), due + TIMER_SLACK_MS);
    tally.begun += 1;
    if (this.#outstanding >= OUTSTANDING_LIMIT) {
      this.#fail(tally, { name: 'NotSent', message: `${OUTSTANDING_LIMIT} operations were outstanding` });
      return;
    }
    this.#outstanding += 1;
    try {
      await run(tally);
      const now = performance.now();
      if (now < this.end) this.#done += 1;
      const micros = microsOf(now - begun);
      tally.micros[micros] = (tally.micros[micros] ?? 0) + 1;
    } catch (error) {
      this.#fail(tally, /** @type {Error} */ (error));
    }
    this.#outstanding -= 1;
  }

  /** @param {Tally} tally @param {Error} error */
  #fail(tally, { name, message }) {
    tally.failures[name] = (tally.failures[name] ?? 0) + 1;
    this.#messages[name] ??= message;
  }

  /** An operation that outlasts the wait counts only as begun. */
  async #finish() {
    while (performance.now() < this.end + (this.#outstanding > 0 ? DRAIN_LIMIT_MS : 0)) await sleep(20);
    return {
      duration_s: (this.end - this.#start) / 1000,
      done: this.#done,
      seconds: Array.from(this.#seconds, (second) => second ?? {}),
      messages: this.#messages,
    };
  }
}

module.exports = { Load };
