// DynamoDB Streams' client, and writes to a table that is read-only for a while.
'use strict';

const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const { after, describe, it } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { UpdateTableCommand } = require('@aws-sdk/client-dynamodb');
const { DynamoDBStreams, ResourceNotFoundException } = require('@aws-sdk/client-dynamodb-streams');
const lib = require('@aws-sdk/lib-dynamodb');

const { PORTS, client, closeClients, documents, killNode, startNodes, table } = require('./support');

const streams = new DynamoDBStreams({ endpoint: process.env.AWS_ENDPOINT_URL });
const db = documents(0, { maxAttempts: 8 });
after(() => {
  streams.destroy();
  closeClients();
});

const change = (...words) =>
  execFileSync(`${process.env.FASTPATH_BIN}/fastpath`, [`--endpoints=127.0.0.1:${PORTS[0] - 3}`, 'table', 'update', ...words]);
const increment = (TableName, p) => ({
  TableName,
  Key: { p },
  UpdateExpression: 'ADD n :n',
  ExpressionAttributeValues: { ':n': 1 },
});

// Opens a stream. Returns a function that reads the new records of all its shards.
async function follow(TableName, StreamViewType) {
  await client().send(new UpdateTableCommand({ TableName, StreamSpecification: { StreamEnabled: true, StreamViewType } }));
  const [{ StreamArn }] = (await streams.listStreams({ TableName })).Streams;
  await assert.rejects(streams.describeStream({ StreamArn: `${StreamArn}0` }), ResourceNotFoundException);
  const { Shards } = (await streams.describeStream({ StreamArn })).StreamDescription;
  const starts = Shards.map(({ ShardId }) => streams.getShardIterator({ StreamArn, ShardId, ShardIteratorType: 'LATEST' }));
  let iterators = (await Promise.all(starts)).map((start) => start.ShardIterator);
  return async () => {
    const pages = await Promise.all(iterators.map((ShardIterator) => streams.getRecords({ ShardIterator })));
    iterators = pages.map((page) => page.NextShardIterator);
    return pages.flatMap((page) => page.Records);
  };
}

describe('streams', () => {
  it('the SDK retries a transaction until the table takes writes', async () => {
    const TableName = await table();
    change(TableName, '--read-only', 'on');
    const command = new lib.TransactWriteCommand({ TransactItems: [{ Update: increment(TableName, 'a') }] });
    const resuming = documents(1);
    const resume = (error) => {
      change(TableName, '--read-only', 'off');
      throw error;
    };
    resuming.middlewareStack.add((next) => (call) => next(call).catch(resume), { step: 'finalizeRequest', priority: 'low' });
    assert.ok((await resuming.send(command)).$metadata.attempts > 1);
    assert.equal((await db.send(new lib.GetCommand({ TableName, Key: { p: 'a' }, ConsistentRead: true }))).Item.n, 1);
  });

  it('iterators outlive a node, and the purge marks its records', async () => {
    const TableName = await table();
    change(TableName, '--ttl', 'expires');
    const read = await follow(TableName, 'NEW_AND_OLD_IMAGES');
    await db.send(new lib.PutCommand({ TableName, Item: { p: 'brief', expires: Math.ceil(Date.now() / 1000) + 1 } }));
    const keys = [...'abcdefghijklmnopqrst'];
    const records = [];
    for (const disturb of [() => {}, () => killNode(2), startNodes]) {
      await Promise.all(keys.map((p) => db.send(new lib.UpdateCommand(increment(TableName, p)))));
      await disturb();
      records.push(...(await read()));
    }
    const of = (p) => records.filter((record) => record.dynamodb.Keys.p.S === p);
    for (const p of keys) assert.deepEqual(of(p).map((record) => record.dynamodb.NewImage.n.N), ['1', '2', '3']);
    while (of('brief').length < 2) {
      await sleep(300);
      records.push(...(await read()));
    }
    const { eventName, userIdentity, dynamodb } = of('brief')[1];
    assert.deepEqual([eventName, userIdentity], ['REMOVE', { PrincipalId: 'dynamodb.amazonaws.com', Type: 'Service' }]);
    assert.ok(dynamodb.ApproximateCreationDateTime >= new Date(dynamodb.OldImage.expires.N * 1000));
  });
});
