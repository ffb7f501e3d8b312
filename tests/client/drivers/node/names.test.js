// Slow and failing name servers. Stand-ins for dns.lookup and the resolver answer, so no query leaves the process.
'use strict';

const assert = require('node:assert/strict');
const dns = require('node:dns');
const http = require('node:http');
const { it } = require('node:test');
const { eventually, fast, get, listen } = require('./support');

const HERE = [{ address: '127.0.0.1', family: 4 }];

// Each call needs a new connection. `asked` has the callbacks of the look-ups.
async function setUp(test, requestHandler) {
  const server = http.createServer((request, response) => response.setHeader('connection', 'close').end('{}'));
  await listen(test, server);
  const asked = [];
  const real = dns.lookup;
  dns.lookup = (host, options, done) => asked.push(done);
  test.after(() => { dns.lookup = real; });
  return { asked, db: fast({ endpoint: `http://gateway.test:${server.address().port}`, maxAttempts: 1, requestHandler }) };
}

it('the last address serves while the name server is silent or fails, but not after the name is gone', async (test) => {
  const { asked, db } = await setUp(test);
  let verdict;
  test.mock.method(dns.promises.Resolver.prototype, 'resolve4', () => Promise.reject(Object.assign(new Error(verdict), { code: verdict })));
  const answer = async (code) => {
    await eventually(() => asked.length);
    asked.pop()(code && Object.assign(new Error(code), { code }), HERE);
    await new Promise(setImmediate);
  };
  await Promise.all([db.get(get('a')), answer()]);
  await Promise.all([db.get(get('a')), answer('EAI_AGAIN')]);
  // A later source in nsswitch.conf denies the name.
  for (verdict of [dns.TIMEOUT, dns.CONNREFUSED, dns.SERVFAIL]) await Promise.all([db.get(get('a')), answer('ENOTFOUND')]);
  verdict = dns.NOTFOUND;
  await db.get(get('a'));
  await db.get(get('a'));
  assert.equal(asked.length, 1);
  await answer('ENOTFOUND');
  await Promise.all([assert.rejects(db.get(get('a')), { code: 'ENOTFOUND' }), answer('ENOTFOUND')]);
});

it('a timeout names the name server, whose late answer serves the next call', async (test) => {
  const { asked, db } = await setUp(test, { connectionTimeout: 200 });
  await eventually(() => db.get(get('a')).catch((error) => /the name server has not answered/.test(error.message)));
  asked.pop()(null, HERE);
  await eventually(() => db.get(get('a')).catch(() => false));
});
