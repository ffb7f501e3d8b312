// Clients of DynamoDB's API whose retries count once. All take and return plain JavaScript values.
// The access key and the region come from AWS's usual variables.
'use strict';

const { randomUUID } = require('node:crypto');
const awsLite = require('@aws-lite/client');
const { DynamoDB } = require('@aws-sdk/client-dynamodb');
const { DynamoDBDocument } = require('@aws-sdk/lib-dynamodb');
const { marshall, unmarshall } = require('@aws-sdk/util-dynamodb');
const { UndiciHttpHandler } = require('@smithy/undici-http-handler');
const { accelerate } = require('fastpath-driver');

/** @import { DynamoDBClientConfig } from '@aws-sdk/client-dynamodb' */
/** @typedef {Record<string, any>} Json */
/** @typedef {Record<'get' | 'put' | 'update' | 'query' | 'transactWrite', (input: any) => Promise<Json>>} Client */

/** @param {Json} object @param {(value: any) => unknown} change */
const mapValues = (object, change) => Object.fromEntries(Object.entries(object).map(([name, value]) => [name, change(value)]));

/** Converts in place. @param {Json} input @returns {any} */
function encode(input) {
  for (const name of ['Key', 'Item', 'ExpressionAttributeValues']) input[name] &&= marshall(input[name]);
  for (const action of input.TransactItems ?? []) Object.values(action).forEach(encode);
  return input;
}

/** Converts in place. @param {Json} output */
function decode(output) {
  for (const name of ['Item', 'Attributes']) output[name] &&= unmarshall(output[name]);
  output.Items &&= output.Items.map((/** @type {Json} */ item) => unmarshall(item));
  return output;
}

/** The document client refuses `cacheMiddleware`. @param {DynamoDBClientConfig} config @returns {Client} */
function cached(config) {
  const client = new DynamoDB({ ...config, cacheMiddleware: true });
  return {
    get: (input) => client.getItem(encode(input)).then(decode),
    put: (input) => client.putItem(encode(input)),
    update: (input) => client.updateItem(encode(input)).then(decode),
    query: (input) => client.query(encode(input)).then(decode),
    transactWrite: (input) => client.transactWriteItems(encode(input)),
  };
}

/** aws-lite sends no invocation id by itself. @param {Json} method */
const withInvocationId = (method) => ({
  ...method,
  async request(/** @type {unknown[]} */ ...input) {
    const request = await method.request(...input);
    return { ...request, headers: { ...request.headers, 'amz-sdk-invocation-id': randomUUID() } };
  },
});

/** @param {string} endpoint @returns {Promise<Client>} */
async function lite(endpoint) {
  // @ts-expect-error: the package has no types.
  const { default: plugin } = require('@aws-lite/dynamodb');
  const plugins = [{ ...plugin, methods: mapValues(plugin.methods, withInvocationId) }];
  const { DynamoDB: db } = /** @type {Json} */ (await awsLite({ endpoint, plugins, responseContentType: 'application/json' }));
  return { get: db.GetItem, put: db.PutItem, update: db.UpdateItem, query: db.Query, transactWrite: db.TransactWriteItems };
}

/** @type {Record<string, (endpoint: string) => Client | Promise<Client>>} */
const CLIENTS = {
  sdk: (endpoint) => DynamoDBDocument.from(new DynamoDB({ endpoint })),
  driver: (endpoint) => accelerate(DynamoDBDocument.from(new DynamoDB({ endpoint })), { required: true }),
  cached: (endpoint) => cached({ endpoint }),
  undici: (endpoint) => cached({ endpoint, requestHandler: new UndiciHttpHandler() }),
  lite,
};

/** @type {Record<string, Client>} */
const made = {};

/** A client and its connections last as long as the process. A name may end with a monitor's.
 * @param {string} name @param {string} endpoint */
const clientOf = async (name, endpoint) => (made[`${name} ${endpoint}`] ??= await CLIENTS[name.split('-')[0]](endpoint));

/** Changes the access key. Document clients take it at once, and keep their connections. @param {string} key "ID SECRET" */
function useKey(key) {
  const [accessKeyId, secretAccessKey] = key.split(' ');
  Object.assign(process.env, { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey });
  for (const client of Object.values(made)) {
    if (client instanceof DynamoDBDocument) client.config.credentials = async () => ({ accessKeyId, secretAccessKey });
  }
}

module.exports = { clientOf, useKey };
