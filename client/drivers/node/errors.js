// The driver's own errors, and those of the network in the form that the SDK gives them.
'use strict';

class NotAcceleratedError extends Error {
  name = 'NotAcceleratedError';
}

class TooManyCallsError extends Error {
  name = 'TooManyCallsError';
}

/** No retry can be recognised any more: the write is too old, or its credentials have ended. Callers get its last error instead. */
class TooLate extends Error {}

/** @param {string} message @param {object} [more] */
const timedOut = (message, more) => Object.assign(new Error(message), { name: 'TimeoutError' }, more);

/** @param {string} message */
const reset = (message) => Object.assign(new Error(message), { code: 'ECONNRESET' });

/** @param {string} what */
const malformed = (what) => Object.assign(new Error(`Parse Error: the answer has ${what}`), { code: 'HPE_INVALID_ANSWER' });

/** Copies a socket's error, since each call adds its own `$metadata`. @param {NodeJS.ErrnoException} error @returns {Error} */
function errorOfCall(error) {
  const copy = error instanceof AggregateError ? new AggregateError(error.errors, error.message) : new Error(error.message);
  const renamed = ['ECONNRESET', 'EPIPE', 'ETIMEDOUT'].includes(error.code ?? '');
  return Object.assign(copy, error, renamed && { name: 'TimeoutError' });
}

module.exports = { NotAcceleratedError, TooLate, TooManyCallsError, errorOfCall, malformed, reset, timedOut };
