// Fuzzes the parsers of HTTP and of a bundle's lines. The client of Node.js, with llhttp, is the reference for damaged answers.
'use strict';

const assert = require('node:assert/strict');
const http = require('node:http');
const { Duplex } = require('node:stream');
const { buffer } = require('node:stream/consumers');
const { it } = require('node:test');
const { Exchange } = require('../node_modules/fastpath-driver/wire/exchange');
const { Parser } = require('../node_modules/fastpath-driver/wire/parser');
const { amount, randomness, times } = require('../support');

const ROUNDS = amount(2000, 50_000);
const TOKENS = ['\r', '\n', '\r\n', '\r\n\r\n', '0\r\n\r\n', ' ', ':', ';', '-', '0', 'f', '9'.repeat(20), '\0', '\xff', 'Content-Length: 3\r\n',
  'Transfer-Encoding: chunked\r\n', '__proto__: 1\r\n', 'HTTP/1.1 200 OK\r\n'];
const { below, pick } = randomness();

// Bytes are texts in Latin-1 here.
function split(bytes) {
  const [pieces, most] = [[], pick(1, 7, 300)];
  for (let at = 0; at < bytes.length; at += pieces.at(-1).length) pieces.push(bytes.slice(at, at + 1 + below(most)));
  return pieces;
}

function answerWith(status, body) {
  const head = `${pick('', '', 'HTTP/1.1 100 Continue\r\n\r\n')}HTTP/1.1 ${status}${pick(' OK', ' ', '')}\r\n${pick('', 'A: 1\r\na:\r\n')}`;
  if (below(2)) return `${head}${pick('Content-Length: ', 'content-length:')}${body.length}\r\n\r\n${body}`;
  const chunks = split(body).map((piece) => `${pick('', '00')}${piece.length.toString(16)}${pick('', '', ';a=b')}\r\n${piece}\r\n`);
  return `${head}Transfer-Encoding: ${pick('chunked', 'Chunked')}\r\n\r\n${chunks.join('')}0\r\n${pick('', 'Late: 1\r\n')}\r\n`;
}

function damaged(bytes) {
  const at = below(bytes.length);
  const changed = bytes.slice(0, at) + pick('', String.fromCharCode(below(256)), pick(...TOKENS)) + bytes.slice(at + below(3));
  return below(3) ? changed : damaged(changed);
}

// Returns 'whole', 'open' or 'malformed'. As a connection does, it overwrites each piece after its use.
function feed(reader, pieces) {
  const parser = new Parser(reader);
  try {
    for (const bytes of pieces.map((piece) => Buffer.from(piece, 'latin1'))) {
      if (parser.feed(bytes)) return 'whole';
      bytes.fill(0);
    }
    return parser.endsWithClose ? 'whole' : 'open';
  } catch (error) {
    assert.equal(error.code, 'HPE_INVALID_ANSWER', error);
    return 'malformed';
  }
}

function parse(pieces) {
  const seen = { body: '' };
  const end = feed({ head(status) { seen.status = status; }, data(bytes) { seen.body += bytes.toString('latin1'); } }, pieces);
  return end === 'whole' ? seen : end;
}

const parseByNode = (bytes) => new Promise((resolve) => {
  const socket = new Duplex({ read() {}, write(_, __, done) { done(); } });
  http.get({ createConnection: () => socket }, (response) => {
    buffer(response).then((body) => resolve({ status: response.statusCode, body: body.toString('latin1') }), () => resolve());
  }).on('error', () => resolve()).on('finish', () => socket.push(bytes, 'latin1') + socket.push(null));
});

const randomBody = () => times(below(6), () => pick(...TOKENS)).join('');

it('an answer is read however it is split, and no part of it is taken for the whole', () => {
  for (let round = 0; round < ROUNDS; round += 1) {
    const [status, body] = [pick(200, 400, 503), randomBody()];
    const bytes = answerWith(status, body);
    assert.deepEqual(parse(split(bytes)), { status, body });
    assert.equal(parse(split(bytes.slice(0, below(bytes.length)))), 'open');
  }
});

it('a damaged answer has one meaning, which is that of Node.js if both accept it', async () => {
  let compared = 0;
  for (let round = 0; round < ROUNDS; round += 1) {
    const bytes = damaged(answerWith(200, randomBody()));
    const ours = parse([bytes]);
    assert.deepEqual(parse(split(bytes)), ours, JSON.stringify(bytes));
    const theirs = ours.status && await parseByNode(bytes);
    if (!theirs) continue;
    assert.deepEqual(ours, theirs, JSON.stringify(bytes));
    compared += 1;
  }
  assert.ok(compared > ROUNDS / 20);
});

it('endless heads, unclear lengths and other protocols are refused', () => {
  const chunked = 'Transfer-Encoding: chunked\r\n';
  for (const rest of ['a'.repeat(17_000), `${chunked}\r\n${'0'.repeat(17_000)}`, `${chunked}\r\n1\r\nab\r\n`, `${chunked}Content-Length: 1\r\n\r\n`,
    'Content-Length: 1\r\nContent-Length: 2\r\n\r\n', 'Content-Length: -1\r\n\r\n', 'Content-Length: \xa01\r\n\r\n']) {
    assert.equal(parse(['HTTP/1.1 200 OK\r\n', rest]), 'malformed');
  }
  assert.equal(parse(['SSH-2.0']), 'malformed');
});

it('a connection is not used again after its last answer or stray bytes', () => {
  const reusable = ['1 204\r\n\r\n', '0 204\r\n\r\n', '1 204\r\nConnection: Close\r\n\r\n', '1 204\r\n\r\nH'].map((rest) => {
    const parser = new Parser({ head() {} });
    return parser.feed(Buffer.from(`HTTP/1.${rest}`)) && parser.reusable;
  });
  assert.deepEqual(reusable, [true, false, false, false]);
});

// Returns each try's text, or null if it failed.
function readBundle(count, bytes) {
  const tries = times(count, () => ({
    answerBegan() {},
    answer({ text }) { if (!this.ended) Object.assign(this, { ended: true, text }); },
    fail() { this.answer({ text: null }); },
  }));
  const exchange = new Exchange(tries, { noteAnnouncement() {} });
  if (feed(exchange, split(bytes)) === 'whole') exchange.end();
  else exchange.fail(new Error('cut'));
  return tries.map((each) => each.text);
}

it("a bundle's call gets its own whole line or fails, and damage leaves no call waiting", () => {
  for (let round = 0; round < ROUNDS / 4; round += 1) {
    const texts = times(2 + below(4), (n) => JSON.stringify([n, pick('', 'é😀\u2028', '\n0 200 A 1 {}')]));
    const body = Buffer.from(texts.map((text, n) => `${n} 200 ID 1 ${text}\n`).sort(() => below(3) - 1).join('')).toString('latin1');
    const bytes = answerWith(200, body);
    assert.deepEqual(readBundle(texts.length, bytes), texts);
    assert.ok(readBundle(texts.length, bytes.slice(0, below(bytes.length))).every((text, n) => text === null || text === texts[n]));
    assert.ok(!readBundle(texts.length, answerWith(200, damaged(body))).includes(undefined));
  }
});
