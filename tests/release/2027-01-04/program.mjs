// A program written against the driver for Node.js of 2027-01-04. It uses what was added since 2027-01-02.
// Do not adapt it: if it fails, users' programs fail too.
//
// usage: program.mjs URL. The gateway has the empty table `users`, and the environment a key for it.
import assert from 'node:assert/strict';

import { DynamoDB } from '@aws-sdk/client-dynamodb';
import { DynamoDBDocument } from '@aws-sdk/lib-dynamodb';
import { accelerate, status } from 'fastpath-driver';

const TableName = 'users';
const ANN = { id: 'ann' };

// A document client follows its inner client. Middleware runs, and the calls stay accelerated.
const inner = new DynamoDB({ endpoint: process.argv[2] });
const seen = [];
inner.middlewareStack.add((next, context) => (args) => (seen.push(context.commandName), next(args)), { name: 'audit', step: 'initialize' });
const db = DynamoDBDocument.from(accelerate(inner, { required: true }));
await db.put({ TableName, Item: ANN });
assert.deepEqual((await db.get({ TableName, Key: ANN, ConsistentRead: true })).Item, ANN);
assert.deepEqual([seen.length, (await status(inner)).calls.accelerated], [2, 2]);
