// Nodes behind a balancer die amid a burst of writes. With their default retries, the driver fails no larger share than the SDK.
'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const net = require('node:net');
const { after, it } = require('node:test');
const { accelerate } = require('fastpath-driver');
const { UpdateCommand, paginateScan } = require('@aws-sdk/lib-dynamodb');
const { NODES, PORTS, closeClients, documents, killNode, startNodes, table } = require('./support');

const WRITES = 1500;
const KILL_AFTER = 300;
const CHANCE = 0.02; // A share by which two runs may differ.

after(closeClients);

// It gives each connection to the next node that lives.
async function balancer(test, isDead) {
  let turn = 0;
  const server = net.createServer({ noDelay: true }, (caller) => {
    do turn = (turn + 1) % NODES; while (isDead(turn));
    const node = net.connect(PORTS[turn], '127.0.0.1');
    for (const [from, to] of [[caller, node], [node, caller]]) from.on('error', () => {}).on('close', () => to.destroy()).unref().pipe(to);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  test.after(() => server.close());
  return `http://127.0.0.1:${server.address().port}`;
}

// Returns the number of failed writes.
async function burst(test, change, victim) {
  const TableName = await table('p:N');
  let ended = 0;
  const db = change(documents(0, { endpoint: await balancer(test, (node) => node === victim && ended >= KILL_AFTER) }));
  const ends = await Promise.allSettled(Array.from({ length: WRITES }, (_, p) => db.send(new UpdateCommand({
    TableName, Key: { p }, UpdateExpression: 'ADD n :n', ExpressionAttributeValues: { ':n': 1 },
  })).finally(() => {
    ended += 1;
    if (ended === KILL_AFTER) killNode(victim);
  })));
  await startNodes();
  const counts = new Map();
  for await (const { Items } of paginateScan({ client: documents(0, { maxAttempts: 20 }) }, { TableName, ConsistentRead: true })) {
    for (const { p, n } of Items) counts.set(p, n);
  }
  for (const [p, { status }] of ends.entries()) assert.equal(counts.get(p) ?? (status === 'rejected' ? 1 : 0), 1, `write ${p}`);
  const failed = ends.filter(({ reason }) => reason);
  test.diagnostic(`node ${victim}: ${failed.length} failed ${[...new Set(failed.map(({ reason }) => reason.name))]}`);
  return failed.length;
}

it('a killed node fails no more writes of a burst through the driver', { skip: !process.env.FASTPATH_LONG && 'only with --long' }, async (test) => {
  let [bySdk, byDriver] = [0, 0];
  for (let victim = 0; victim < NODES; victim += 1) {
    bySdk += await burst(test, (db) => db, victim);
    byDriver += await burst(test, (db) => accelerate(db, { required: true }), victim);
  }
  assert.ok(byDriver <= bySdk + CHANCE * NODES * WRITES, `the driver failed ${byDriver}, and the SDK ${bySdk}`);
});
