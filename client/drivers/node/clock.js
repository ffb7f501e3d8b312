// A clock for ages. The monotonic clock may stand still while a Lambda is frozen, and the wall clock may be set back.
// Also the turns of the event loop, which must go on under a test's fake timers.
'use strict';

const { perf: { performance }, threads, timers: { setImmediate } } = require('./runtime');

const JUMP_MS = 20; // Smaller differences between the clocks are rounding.

let lastOffsetMs = Date.now() - performance?.now();
let jumpedMs = 0;

/** The monotonic time, plus all forward jumps of the wall clock. @returns {number} */
function nowMs() {
  const monotonic = performance.now();
  const offsetMs = Date.now() - monotonic;
  if (offsetMs - lastOffsetMs > JUMP_MS) jumpedMs += offsetMs - lastOffsetMs;
  lastOffsetMs = offsetMs;
  return monotonic + jumpedMs;
}

/** @param {() => void} callback */
function afterMessage(callback) {
  const { port1, port2 } = new threads.MessageChannel();
  port1.once('message', () => {
    port1.close();
    callback();
  });
  port2.postMessage(null);
}

/** A test may have faked the timers before it loaded the driver. @type {(callback: () => void) => void} */
const inNextTurn = /new Immediate\(/.test(String(setImmediate)) ? setImmediate : afterMessage;

module.exports = { inNextTurn, nowMs };
