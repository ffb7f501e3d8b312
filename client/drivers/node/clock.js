// A clock for ages. The monotonic clock may stand still while a Lambda is frozen, and the wall clock may be set back.
'use strict';

const { performance } = require('node:perf_hooks');

const JUMP_MS = 20; // Smaller differences between the clocks are rounding.

let lastOffsetMs = Date.now() - performance.now();
let jumpedMs = 0;

/** The monotonic time, plus all forward jumps of the wall clock. @returns {number} */
function nowMs() {
  const monotonic = performance.now();
  const offsetMs = Date.now() - monotonic;
  if (offsetMs - lastOffsetMs > JUMP_MS) jumpedMs += offsetMs - lastOffsetMs;
  lastOffsetMs = offsetMs;
  return monotonic + jumpedMs;
}

module.exports = { nowMs };
