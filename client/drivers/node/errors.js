// The driver's own errors, and those of the network in the form that the SDK gives them.
'use strict';

const EPROTO = { darwin: -100, win32: -4046 }[String(globalThis.process?.platform)] ?? -71;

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

/** The SDK writes during the handshake, so it gets OpenSSL's errors as those of a write. @param {Error} error */
function errorOfHandshake(error) {
  if (!('library' in error)) return error;
  return Object.assign(new Error(`write EPROTO ${error.message}`), { errno: EPROTO, code: 'EPROTO', syscall: 'write' });
}

/** Copies a socket's error, since each call adds its own `$metadata`. @param {NodeJS.ErrnoException} error @returns {Error} */
function errorOfCall(error) {
  const copy = error instanceof AggregateError ? new AggregateError(error.errors, error.message) : new Error(error.message);
  const renamed = ['ECONNRESET', 'EPIPE', 'ETIMEDOUT'].includes(error.code ?? '');
  return Object.assign(copy, error, renamed && { name: 'TimeoutError' });
}

module.exports = { NotAcceleratedError, TooLate, TooManyCallsError, errorOfCall, errorOfHandshake, malformed, reset, timedOut };
