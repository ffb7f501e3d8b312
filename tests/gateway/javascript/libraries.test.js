// Small programs with ElectroDB, dynamoose and OneTable, which all rely on secondary indexes. They
// read eventually, as by default, and through the node that they write through.
'use strict';

const assert = require('node:assert/strict');
const { after, it } = require('node:test');
const { CreateTableCommand, waitUntilTableExists } = require('@aws-sdk/client-dynamodb');
const onetable = require('dynamodb-onetable');
const dynamoose = require('dynamoose');
const { Entity, Service } = require('electrodb');

const { PORTS, client, closeClients, documents, unique } = require('./support');

after(closeClients);

const ids = (items) => Array.from(items, (each) => each.id);
const keySchema = (...names) => names.map((AttributeName, n) => ({ AttributeName, KeyType: ['HASH', 'RANGE'][n] }));
const settled = (TableName) =>
  waitUntilTableExists({ client: client(), maxWaitTime: 60, minDelay: 0.05, maxDelay: 0.1 }, { TableName });

it('ElectroDB: accounts and payments in one table', async () => {
  const table = unique('electro');
  const Projection = { ProjectionType: 'ALL' };
  await client().send(
    new CreateTableCommand({
      TableName: table,
      BillingMode: 'PAY_PER_REQUEST',
      AttributeDefinitions: ['pk', 'sk', 'gpk', 'gsk'].map((AttributeName) => ({ AttributeName, AttributeType: 'S' })),
      KeySchema: keySchema('pk', 'sk'),
      GlobalSecondaryIndexes: [{ IndexName: 'gsi', KeySchema: keySchema('gpk', 'gsk'), Projection }],
    }),
  );
  const key = (field, ...composite) => ({ field, composite });
  const entityOf = (entity) =>
    new Entity({
      model: { service: 'bank', entity, version: '1' },
      attributes: { id: { type: 'string' }, owner: { type: 'string' }, day: { type: 'string' } },
      indexes: {
        byId: { pk: key('pk', 'id'), sk: key('sk') },
        byOwner: { index: 'gsi', collection: 'holdings', pk: key('gpk', 'owner'), sk: key('gsk', 'day') },
      },
    });
  const bank = new Service(
    { account: entityOf('account'), payment: entityOf('payment') },
    { table, client: documents() },
  );
  const { account, payment } = bank.entities;
  await account.create({ id: 'giro', owner: 'ada', day: '01' }).go();
  await payment.put([...'dcba'].map((id, n) => ({ id, owner: 'ada', day: `0${n + 1}` }))).go();

  const ofAda = () => payment.query.byOwner({ owner: 'ada' });
  const first = await ofAda().go({ limit: 3, order: 'desc' });
  const rest = await ofAda().go({ cursor: first.cursor, order: 'desc' });
  assert.deepEqual([ids(first.data), ids(rest.data), rest.cursor], [[...'abc'], ['d'], null]);
  assert.deepEqual(ids((await ofAda().between({ day: '02' }, { day: '03' }).go()).data), [...'cb']);

  await payment.patch({ id: 'c' }).set({ owner: 'bob' }).go();
  await payment.delete({ id: 'a' }).go();
  const { data } = await bank.collections.holdings({ owner: 'ada' }).go({ pages: 'all' });
  assert.deepEqual([ids(data.account), ids(data.payment)], [['giro'], [...'db']]);
});

it('dynamoose: creates its table, finds no drift, and adds an index', async () => {
  const name = unique('dynamoose');
  const endpoint = `http://127.0.0.1:${PORTS[1]}`;
  const db = new dynamoose.aws.ddb.DynamoDB({ endpoint, region: process.env.AWS_DEFAULT_REGION });
  dynamoose.aws.ddb.set(db);
  let updates = 0;
  db.middlewareStack.add((next, { commandName }) => (request) => {
    if (commandName === 'UpdateTableCommand') updates += 1;
    return next(request);
  });
  async function open(city) {
    const model = dynamoose.model(unique('Order'), {
      shop: { type: String, hashKey: true },
      id: { type: String, rangeKey: true },
      cents: { type: Number, index: { name: 'by_cents', type: 'local' } },
      state: { type: String, index: { name: 'by_state', type: 'global', rangeKey: 'cents' } },
      city,
    });
    const waitForActive = { enabled: true, check: { frequency: 50, timeout: 60000 } };
    // On demand, because dynamoose takes the NumberOfDecreasesToday of a provisioned index for drift.
    const options = { initialize: false, throughput: 'ON_DEMAND', update: ['indexes'], waitForActive };
    await new dynamoose.Table(name, [model], options).initialize();
    return model;
  }

  const Order = await open(String);
  await Order.batchPut([...'abc'].map((id, n) => ({ shop: 'one', id, cents: 30 - n, state: 'open', city: 'Ulm' })));
  await Order.update({ shop: 'one', id: 'b' }, { state: 'paid', city: 'Linz' });
  assert.deepEqual(ids(await Order.query('state').eq('open').limit(1).all().exec()), [...'ca']);
  assert.deepEqual(ids(await Order.query('shop').eq('one').where('cents').lt(30).using('by_cents').exec()), [...'cb']);
  assert.equal((await Order.scan().using('by_state').count().exec()).count, 3);

  await open(String);
  assert.equal(updates, 0);
  const Later = await open({ type: String, index: { name: 'by_city', type: 'global' } });
  assert.equal(updates, 1);
  assert.deepEqual(ids(await Later.query('city').eq('Linz').exec()), ['b']);
  db.destroy();
});

it('OneTable: pages in both directions, follows keys, and removes an index', async () => {
  const name = unique('onetable');
  const from = (value) => ({ type: String, value });
  const text = { type: String };
  const schema = {
    format: 'onetable:1.1.0',
    version: '0.0.1',
    indexes: {
      primary: { hash: 'pk', sort: 'sk' },
      teams: { hash: 'tpk', sort: 'tsk', project: 'all' },
      mails: { hash: 'mpk', sort: 'sk', project: 'keys' },
    },
    models: {
      User: {
        pk: from('user#${id}'),
        sk: from('user#'),
        tpk: from('team#${team}'),
        tsk: from('user#${id}'),
        mpk: from('mail#${mail}'),
        id: text,
        team: text,
        mail: text,
      },
    },
  };
  const table = new onetable.Table({ client: client(2), name, schema, partial: true });
  await table.createTable();
  const User = table.getModel('User');
  for (const id of 'abcde') await User.create({ id, team: 'red', mail: `${id}@example.com` });

  const page = (more) => User.find({ team: 'red' }, { index: 'teams', limit: 2, ...more });
  const second = await page({ next: (await page()).next });
  assert.deepEqual(ids(second), [...'cd']);
  assert.deepEqual(ids(await page({ prev: second.prev })), [...'ab']);
  await User.update({ id: 'a', team: 'blue' });
  assert.deepEqual(ids(await page()), [...'bc']);
  assert.equal((await User.get({ mail: 'a@example.com' }, { index: 'mails', follow: true })).team, 'blue');

  await table.updateTable({ remove: { name: 'mails' } });
  await settled(name);
  const left = (await table.describeTable()).Table.GlobalSecondaryIndexes.map((each) => each.IndexName);
  assert.deepEqual(left, ['teams']);
});
