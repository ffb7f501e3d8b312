// AWS's Signature Version 4, for one key and one endpoint.
'use strict';

const { crypto } = require('../runtime');

/** @import { Endpoint } from '../sdk/rehearsal' */
/** @typedef {{accessKeyId: string, secretAccessKey: string, sessionToken?: string}} Key */

/** Node.js 18 lacks the quicker `hash`. @type {(algorithm: string, text: string) => string} */
const hash = Reflect.get(crypto, 'hash') ?? ((algorithm, text) => crypto.createHash(algorithm).update(text).digest('hex'));

/** @param {string | Buffer} secret @param {string} text */
const hmac = (secret, text) => crypto.createHmac('sha256', secret).update(text);

/** Tells why the driver cannot sign with these credentials, if so. @param {Key} key */
function flawOf({ accessKeyId, secretAccessKey, sessionToken }) {
  const fits = accessKeyId && typeof secretAccessKey === 'string' && !/[^!-~]/.test(accessKeyId + (sessionToken ?? ''));
  return fits ? undefined : 'its credentials are incomplete, or have characters that do not fit a header';
}

class Signer {
  #key;
  #second = NaN;
  #time = '';
  #day = '';
  #scope = '';
  /** @type {string | Buffer} */
  #secretOfDay = '';

  /** @param {Key} key @param {Endpoint} endpoint */
  constructor({ accessKeyId, secretAccessKey, sessionToken }, endpoint) {
    this.#key = { accessKeyId, secretAccessKey, sessionToken };
    const flaw = flawOf(this.#key);
    if (flaw) throw new Error(flaw);
    this.accessKeyId = accessKeyId;
    this.endpoint = endpoint;
  }

  /** @param {Key} key */
  has(key) {
    const own = this.#key;
    return key.accessKeyId === own.accessKeyId && key.secretAccessKey === own.secretAccessKey && key.sessionToken === own.sessionToken;
  }

  /** Whether the cluster recognises a retry under the other's key. Another token may have another holder or other rights. @param {Signer} other */
  isSameCaller(other) {
    return this.accessKeyId === other.accessKeyId && this.#key.sessionToken === other.#key.sessionToken;
  }

  /** Returns the signed header lines. @param {string} operation @param {string} body @param {number} timeMs */
  headers(operation, body, timeMs) {
    const second = Math.floor(timeMs / 1000);
    if (second !== this.#second) this.#time = new Date(second * 1000).toISOString().replace(/[-:]|\.000/g, '');
    this.#second = second;
    const token = this.#key.sessionToken;
    const names = token ? 'host;x-amz-date;x-amz-security-token;x-amz-target' : 'host;x-amz-date;x-amz-target';
    const lines = (/** @type {string} */ end) => `host:${this.endpoint.host}${end}x-amz-date:${this.#time}${end}` +
      `${token ? `x-amz-security-token:${token}${end}` : ''}x-amz-target:DynamoDB_20120810.${operation}${end}`;
    return `${lines('\r\n')}authorization:${this.authorization(this.#time, names, lines('\n'), body)}\r\n`;
  }

  /** The arguments are in canonical form. @param {string} time @param {string} names @param {string} lines @param {string} body */
  authorization(time, names, lines, body) {
    if (time.slice(0, 8) !== this.#day) {
      this.#day = time.slice(0, 8);
      this.#scope = `${this.#day}/${this.endpoint.region}/dynamodb/aws4_request`;
      this.#secretOfDay = `AWS4${this.#key.secretAccessKey}`;
      for (const part of this.#scope.split('/')) this.#secretOfDay = hmac(this.#secretOfDay, part).digest();
    }
    const request = hash('sha256', `POST\n${this.endpoint.path}\n\n${lines}\n${names}\n${hash('sha256', body)}`);
    const signature = hmac(this.#secretOfDay, `AWS4-HMAC-SHA256\n${time}\n${this.#scope}\n${request}`).digest('hex');
    return `AWS4-HMAC-SHA256 Credential=${this.accessKeyId}/${this.#scope}, SignedHeaders=${names}, Signature=${signature}`;
  }
}

module.exports = { Signer, flawOf };
