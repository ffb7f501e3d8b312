// The application of bench/application on faulty stores, and the retries of its clients.
// application_test.py starts the node.
'use strict';

const assert = require('node:assert/strict');
const { after, before, it } = require('node:test');
const awsLite = require('@aws-lite/client');
const { GetCommand } = require('@aws-sdk/lib-dynamodb');

const { Application } = require('../../bench/app/application');
const { Load } = require('../../bench/app/load');
const { Zipfian } = require('../../bench/app/random');
const { clientOf } = require('../../bench/app/stores/dynamodb_clients');
const { closeClients, documents, droppingProxy, table } = require('../gateway/javascript/support');

const ONE_ITEM = { items: 1, process: 0, processes: 1 };

let TableName;
before(async () => {
  TableName = await table('id:S');
});
after(closeClients);

const addTwo = (id) => ({ TableName, Key: { id }, UpdateExpression: 'ADD stock :n', ExpressionAttributeValues: { ':n': 2 } });

// Loses the first answer to `call`, and returns the item's stock afterwards.
async function stockAfterRetry(id, call) {
  const proxy = await droppingProxy([0]);
  await call(proxy.endpoint).finally(proxy.close);
  assert.ok(proxy.requests.length > 1);
  return (await documents().send(new GetCommand({ TableName, Key: { id }, ConsistentRead: true }))).Item.stock;
}

for (const name of ['sdk', 'driver', 'cached', 'undici', 'lite']) {
  it(`${name} counts retries once, and equal calls each`, async () => {
    const twice = (send) => async (endpoint) => {
      for (let i = 0; i < 2; i += 1) await send(await clientOf(name, endpoint));
    };
    assert.equal(await stockAfterRetry(name, twice((db) => db.update(addTwo(name)))), 4);
    assert.equal(await stockAfterRetry(name, twice((db) => db.transactWrite({ TransactItems: [{ Update: addTwo(name) }] }))), 8);
  });
}

it('aws-lite by itself counts a retry twice, as the manual warns', async () => {
  const plugins = [require('@aws-lite/dynamodb').default];
  const add = async (endpoint) => (await awsLite({ endpoint, plugins })).DynamoDB.UpdateItem(addTwo('plain'));
  assert.equal(await stockAfterRetry('plain', add), 4);
});

it('a get that misses an acknowledged write is stale', async () => {
  let first;
  const application = new Application({ fill: (_, rows) => ([first] = rows), get: () => first, update: () => 2 }, ONE_ITEM);
  await application.fill('proposals');
  const reads = { gets: 0, stale: 0 };
  await application.operations.fetch(reads);
  await application.operations.autosave(reads);
  assert.deepEqual(reads, { gets: 2, stale: 1 });
});

it('a failed write is tallied, and its outcome stays unknown', async () => {
  const application = new Application({ update: () => Promise.reject(new RangeError('lost')) }, ONE_ITEM);
  const load = new Load(() => {
    load.stop();
    return { name: 'update', run: application.operations.update };
  }, 3600);
  const { seconds, done } = await load.closed(1);
  assert.deepEqual([seconds.at(-1).update.failures, done], [{ RangeError: 1 }, 0]);
  assert.deepEqual(application.ledger.entries('items'), [['0000000000', 0, 1]]);
});

it('popularity falls with the rank', () => {
  const three = new Zipfian(3); // The shares are 54.3, 27.4 and 18.3 %.
  assert.deepEqual([0, 0.54, 0.55, 0.81, 0.82, 0.999].map((fraction) => three.draw(fraction)), [0, 0, 1, 1, 2, 2]);
});
