// Makes the calls of driver_callers.py through the driver for Node.js. It ends when its input closes.
//
// Each line of the input is {id, method, input}, and gets a line {id, output} or {id, error}. The method `status` is the driver's.
'use strict';

const readline = require('node:readline');

const { DynamoDB } = require('@aws-sdk/client-dynamodb');
const { accelerate, status } = require('fastpath-driver');

const GATHER_MS = 10; // Only the calls of one turn of the event loop share a bundle.

const db = accelerate(new DynamoDB({ endpoint: process.env.AWS_ENDPOINT_URL, maxAttempts: 1 }), { required: true });
const waiting = [];

async function serve({ id, method, input }) {
  try {
    console.log(JSON.stringify({ id, output: await (method === 'status' ? status(db) : db[method](input)) }));
  } catch ({ name, message, $metadata }) {
    const error = { Error: { Code: name, Message: message }, ResponseMetadata: { HTTPStatusCode: $metadata?.httpStatusCode } };
    console.log(JSON.stringify({ id, error }));
  }
}

readline
  .createInterface(process.stdin)
  .on('line', (line) => {
    if (waiting.push(JSON.parse(line)) === 1) setTimeout(() => waiting.splice(0).forEach(serve), GATHER_MS);
  })
  .on('close', () => process.exit());
