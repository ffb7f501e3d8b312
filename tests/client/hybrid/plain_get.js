// GetItem without the SDK, which needs several times the servers' processor time for a call.
// Errors have the SDK's `name`, `message` and `code`.
'use strict';

const { createHash, createHmac } = require('node:crypto');
const net = require('node:net');

const { messageLength } = require('../../gateway/javascript/support');

const SIGNATURE_LASTS_MS = 60_000;
const sha256 = (text) => createHash('sha256').update(text).digest('hex');
const hmac = (key, text) => createHmac('sha256', key).update(text).digest();

// Returns the bytes of the request, with AWS's Signature Version 4.
function signed(port, body) {
  const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_DEFAULT_REGION } = process.env;
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const scope = [time.slice(0, 8), AWS_DEFAULT_REGION, 'dynamodb', 'aws4_request'];
  const headers = [
    'content-type:application/x-amz-json-1.0',
    `host:127.0.0.1:${port}`,
    `x-amz-date:${time}`,
    'x-amz-target:DynamoDB_20120810.GetItem',
  ];
  const names = headers.map((header) => header.split(':')[0]).join(';');
  const digest = sha256(['POST', '/', '', ...headers, '', names, sha256(body)].join('\n'));
  const key = scope.reduce(hmac, `AWS4${AWS_SECRET_ACCESS_KEY}`);
  const signature = hmac(key, ['AWS4-HMAC-SHA256', time, scope.join('/'), digest].join('\n')).toString('hex');
  const credential = [AWS_ACCESS_KEY_ID, ...scope].join('/');
  headers.push(`authorization:AWS4-HMAC-SHA256 Credential=${credential}, SignedHeaders=${names}, Signature=${signature}`);
  return Buffer.from(['POST / HTTP/1.1', ...headers, `content-length:${Buffer.byteLength(body)}`, '', body].join('\r\n'));
}

// A connection has one call at a time, and is in `idle` between calls.
function connect(port, idle) {
  const link = { socket: net.connect({ port, host: '127.0.0.1', noDelay: true }), call: null };
  let received = Buffer.alloc(0);
  link.socket.on('data', (bytes) => {
    received = received.length ? Buffer.concat([received, bytes]) : bytes;
    if (!messageLength(received)) return;
    const [head, body] = received.toString().split('\r\n\r\n');
    received = Buffer.alloc(0);
    if (!/\r\nconnection: *close/i.test(head)) idle.push(link);
    const answer = JSON.parse(body);
    if (head.startsWith('HTTP/1.1 200')) link.call.resolve(answer);
    else link.call.reject({ name: answer.__type.split('#').pop(), message: answer.message ?? answer.Message });
  });
  link.socket.on('error', () => {});
  link.socket.on('close', () => {
    if (idle.includes(link)) idle.splice(idle.indexOf(link), 1);
    link.call.reject({ code: 'ECONNRESET', message: 'the connection has ended' });
  });
  return link;
}

// Returns a function that takes GetItem's input, and sends it to the gateway at this port.
function plainGet(port) {
  const idle = [];
  const requests = new Map(); // By body.
  setInterval(() => requests.clear(), SIGNATURE_LASTS_MS).unref();
  return (input) =>
    new Promise((resolve, reject) => {
      const body = JSON.stringify(input);
      if (!requests.has(body)) requests.set(body, signed(port, body));
      const link = idle.pop() ?? connect(port, idle);
      link.call = { resolve, reject };
      link.socket.write(requests.get(body));
    });
}

module.exports = { plainGet };
