// Reads one answer of HTTP/1.1 (RFC 9112) from bytes that may be cut anywhere. It does no I/O, and keeps no caller's buffer.
//
//   answer = {head with status 1xx} head (Content-Length bytes | {chunk} "0" CRLF {trailer CRLF} CRLF | bytes until the close)
//   chunk  = hexadecimal size [";" extension] CRLF bytes CRLF
'use strict';

const { malformed } = require('../errors');

/** @typedef {Record<string, string>} Headers */
/** @typedef {{head(status: number, headers: Headers): void, data(bytes: Buffer): void}} Reader */

const MAX_HEAD_BYTES = 16 << 10; // As in Node.js. It also limits a chunk's size line and a trailer.
const STATUS_LINE = /^HTTP\/1\.[01] [1-9]\d\d(?: [^\r\n]*)?$/;
const HEADER_LINE = /^[\w!#$%&'*+.^`|~-]+:[\t -~\x80-\xff]*$/;
const SIZE_LINE = /^[\da-f]{1,12}(?:;[\t -~]*)?$/i;
const END_OF_HEAD = Uint8Array.of(13, 10, 13, 10);
const END_OF_LINE = Uint8Array.of(13, 10);

/** @param {string[]} lines @returns {Headers} */
function parseHeaders(lines) {
  /** @type {Headers} */
  const headers = {};
  for (const line of lines) {
    if (!HEADER_LINE.test(line)) throw malformed('an invalid header');
    const colon = line.indexOf(':');
    const name = line.slice(0, colon).toLowerCase();
    const value = line.includes('\xa0') ? line.slice(colon + 1) : line.slice(colon + 1).trim(); // That byte is no space in HTTP.
    headers[name] = Object.hasOwn(headers, name) ? `${headers[name]}, ${value}` : value;
  }
  return headers;
}

class Parser {
  /** @type {'head' | 'body' | 'size' | 'chunk' | 'chunk end' | 'trailer' | 'done'} */
  #state = 'head';
  /** The bytes that the body or chunk still lacks; infinite if the close ends the body. */
  #left = 0;
  /** An incomplete head or line. @type {Buffer | undefined} */
  #rest;
  #reader;
  /** Whether the connection can carry another request after this answer. */
  reusable = false;

  /** @param {Reader} reader */
  constructor(reader) {
    this.#reader = reader;
  }

  get endsWithClose() {
    return this.#left === Infinity;
  }

  /** Returns whether the answer is complete. Throws if it is malformed. @param {Buffer} input */
  feed(input) {
    const bytes = this.#rest ? Buffer.concat([this.#rest, input]) : input;
    this.#rest = undefined;
    let at = 0;
    while (at < bytes.length && this.#state !== 'done') at = this.#left ? this.#readData(bytes, at) : this.#readText(bytes, at);
    if (at < bytes.length) this.reusable = false;
    return this.#state === 'done';
  }

  /** @param {Buffer} bytes @param {number} at */
  #readData(bytes, at) {
    const end = Math.min(bytes.length, at + this.#left);
    this.#left -= end - at;
    if (!this.#left) this.#state = this.#state === 'body' ? 'done' : 'chunk end';
    this.#reader.data(bytes.subarray(at, end));
    return end;
  }

  /** @param {Buffer} bytes @param {number} at */
  #readText(bytes, at) {
    const mark = this.#state === 'head' ? END_OF_HEAD : END_OF_LINE;
    const end = bytes.indexOf(mark, at);
    const next = end < 0 ? bytes.length : end + mark.length;
    if (next - at > MAX_HEAD_BYTES) throw malformed(`a head or line of over ${MAX_HEAD_BYTES} bytes`);
    if (end < 0) this.#rest = Buffer.from(bytes.subarray(at));
    else if (this.#state === 'head') this.#takeHead(bytes.toString('latin1', at, end));
    else this.#takeLine(bytes.toString('latin1', at, end));
    // A server of another protocol may never end the head.
    if (this.#state === 'head' && this.#rest && !'HTTP/1.'.startsWith(this.#rest.toString('latin1', 0, 7))) throw malformed('no status line');
    return next;
  }

  /** @param {string} text */
  #takeHead(text) {
    const lines = text.split('\r\n');
    if (!STATUS_LINE.test(lines[0])) throw malformed('no status line');
    const status = Number(text.slice(9, 12));
    const headers = parseHeaders(lines.slice(1));
    if (status === 101) throw malformed('a change of protocol');
    if (status < 200) return;
    const { 'content-length': length, 'transfer-encoding': encoding, connection = '' } = headers;
    if (status === 204 || status === 304) {
      this.#state = 'done';
    } else if (encoding !== undefined) {
      if (length !== undefined || encoding.toLowerCase() !== 'chunked') throw malformed('an invalid Transfer-Encoding');
      this.#state = 'size';
    } else {
      if (length !== undefined && !/^\d{1,15}$/.test(length)) throw malformed('an invalid Content-Length');
      this.#left = Number(length ?? Infinity);
      this.#state = this.#left ? 'body' : 'done';
    }
    this.reusable = text[7] === '1' && !this.endsWithClose && !/close/i.test(connection);
    this.#reader.head(status, headers);
  }

  /** @param {string} line */
  #takeLine(line) {
    if (this.#state === 'size') {
      if (!SIZE_LINE.test(line)) throw malformed('an invalid size of a chunk');
      this.#left = parseInt(line, 16);
      this.#state = this.#left ? 'chunk' : 'trailer';
    } else if (!line) {
      this.#state = this.#state === 'trailer' ? 'done' : 'size';
    } else if (this.#state !== 'trailer' || !HEADER_LINE.test(line)) {
      throw malformed('stray bytes after a chunk');
    }
  }
}

module.exports = { Parser };
