// The ids of writes and transactions. They do not come from `randomUUID`, which tests often fix: the cluster would take a second
// transaction with the same token for a retry, and drop it.
'use strict';

const { crypto } = require('./runtime');

const ID_DIGITS = 32;
const CACHED_IDS = 128;

let digits = '';

/** @param {number} count Of ids. */
const randomDigits = (count) => crypto.randomFillSync(Buffer.alloc(count * ID_DIGITS / 2)).toString('hex');

/** Returns a UUID of version 4. @param {boolean} inLambda Copies of a process from one snapshot must share no cached randomness. */
function newId(inLambda) {
  if (inLambda || !digits) digits = randomDigits(inLambda ? 1 : CACHED_IDS);
  const id = `${digits.slice(0, 8)}-${digits.slice(8, 12)}-4${digits.slice(13, 16)}-8${digits.slice(17, 20)}-${digits.slice(20, ID_DIGITS)}`;
  digits = digits.slice(ID_DIGITS);
  return id;
}

module.exports = { newId };
