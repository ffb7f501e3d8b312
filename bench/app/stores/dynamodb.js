// Fastpath, through DynamoDB's API. The calls go to the gateways in turn.
'use strict';

const { setTimeout: sleep } = require('node:timers/promises');
const { DynamoDB, waitUntilTableExists } = require('@aws-sdk/client-dynamodb');
const { DynamoDBDocument, paginateScan } = require('@aws-sdk/lib-dynamodb');

const { STOCK, TABLES, partitionOf } = require('../records');
const { clientOf } = require('./dynamodb_clients');

/** @import { CreateTableInput, KeySchemaElement } from '@aws-sdk/client-dynamodb' */
/** @import { BatchWriteCommandInput } from '@aws-sdk/lib-dynamodb' */
/** @import { Row, Store, Table, Way } from '../store' */
/** @import { Client, Json } from './dynamodb_clients' */

const BATCH_ROWS = 25;
const BATCH_TRIES_LIMIT = 600;

/** Adds the partition key of `items` to a key or a row. @param {Table} table @param {{k: string}} row */
const placed = (table, row) => (table === 'items' ? { p: partitionOf(row.k), ...row } : row);

/** @param {string[]} names @returns {KeySchemaElement[]} */
const schemaOf = (names) => names.map((AttributeName, i) => ({ AttributeName, KeyType: i ? 'RANGE' : 'HASH' }));

/** @param {Table} table @returns {CreateTableInput} */
function definitionOf(table) {
  const keys = table === 'items' ? ['p', 'k'] : ['k'];
  const indexed = table === 'proposals' ? ['author', 'published'] : [];
  return {
    TableName: table,
    BillingMode: 'PAY_PER_REQUEST',
    KeySchema: schemaOf(keys),
    AttributeDefinitions: [...keys, ...indexed].map((AttributeName) => ({ AttributeName, AttributeType: 'S' })),
    GlobalSecondaryIndexes: indexed.length
      ? [{ IndexName: 'by_author', KeySchema: schemaOf(indexed), Projection: { ProjectionType: 'INCLUDE', NonKeyAttributes: ['title'] } }]
      : undefined,
  };
}

/** @param {Error} error */
function zeroIfRefused(error) {
  if (error.name !== 'ConditionalCheckFailedException') throw error;
  return 0;
}

/** @implements {Store} */
class DynamoDbStore {
  #calls = 0;

  /** @param {Way} way @param {Client[]} clients */
  constructor(way, clients) {
    this.strong = way.strong;
    this.clients = clients;
    this.admin = new DynamoDB({ endpoint: way.urls[0] });
    this.bulk = DynamoDBDocument.from(this.admin);
  }

  #next() {
    return this.clients[this.#calls++ % this.clients.length];
  }

  async create() {
    for (const TableName of TABLES) {
      await this.admin.createTable(definitionOf(TableName));
      await waitUntilTableExists({ client: this.admin, maxWaitTime: 60, minDelay: 0.1, maxDelay: 1 }, { TableName });
    }
  }

  /** @type {Store['fill']} */
  async fill(table, rows) {
    const puts = rows.map((row) => ({ PutRequest: { Item: placed(table, row) } }));
    const batches = [];
    while (puts.length) batches.push(this.#writeAll({ [table]: puts.splice(0, BATCH_ROWS) }));
    await Promise.all(batches);
  }

  /** @param {BatchWriteCommandInput['RequestItems']} left */
  async #writeAll(left) {
    for (let tries = 0; tries < BATCH_TRIES_LIMIT; tries += 1) {
      left = (await this.bulk.batchWrite({ RequestItems: left })).UnprocessedItems ?? {};
      if (Object.keys(left).length === 0) return;
      await sleep(100);
    }
    throw new Error('a batch stays unprocessed');
  }

  /** @param {Table} TableName */
  async *scan(TableName) {
    const pages = paginateScan({ client: this.bulk }, { TableName, ConsistentRead: true, ProjectionExpression: 'k, n' });
    for await (const page of pages) yield* /** @type {Row[]} */ (page.Items);
  }

  async close() {
    this.admin.destroy();
  }

  /** @type {Store['get']} */
  async get(TableName, k) {
    return (await this.#next().get({ TableName, Key: placed(TableName, { k }), ConsistentRead: this.strong })).Item;
  }

  /** @param {Json} input */
  async #query(input) {
    return (await this.#next().query({ ...input, ConsistentRead: this.strong })).Items;
  }

  /** @type {Store['range']} */
  range(k, Limit) {
    return this.#query({
      TableName: 'items',
      KeyConditionExpression: 'p = :p AND k >= :k',
      ExpressionAttributeValues: { ':p': partitionOf(k), ':k': k },
      Limit,
    });
  }

  /** @type {Store['list']} */
  list(author, Limit) {
    return this.#query({
      TableName: 'proposals',
      IndexName: 'by_author',
      KeyConditionExpression: 'author = :author',
      ExpressionAttributeValues: { ':author': author },
      ProjectionExpression: 'k, title',
      ScanIndexForward: false,
      Limit,
    });
  }

  /** @type {Store['insert']} */
  insert(TableName, row) {
    const input = { TableName, Item: placed(TableName, row), ConditionExpression: 'attribute_not_exists(k)' };
    return this.#next().put(input).then(() => row.n, zeroIfRefused);
  }

  /** @param {Table} TableName @param {string} k @param {Json} change @returns {Promise<number>} */
  #change(TableName, k, change) {
    const input = { TableName, Key: placed(TableName, { k }), ReturnValues: 'UPDATED_NEW', ...change };
    return this.#next().update(input).then((output) => output.Attributes.n, zeroIfRefused);
  }

  /** @type {Store['update']} */
  update(table, k, field, value, expected) {
    const conditional = expected !== undefined;
    return this.#change(table, k, {
      UpdateExpression: `SET ${field} = :value ADD n :one`,
      ExpressionAttributeValues: { ':value': value, ':one': 1, ...(conditional && { ':expected': expected }) },
      ...(conditional && { ConditionExpression: 'n = :expected' }),
    });
  }

  /** @type {Store['hit']} */
  hit(k) {
    return this.#change('limits', k, { UpdateExpression: 'ADD n :one', ExpressionAttributeValues: { ':one': 1 } });
  }

  /** @type {Store['sell']} */
  async sell(product, order) {
    const Update = {
      TableName: 'products',
      Key: { k: product },
      UpdateExpression: 'ADD n :one',
      ConditionExpression: 'n < :stock',
      ExpressionAttributeValues: { ':one': 1, ':stock': STOCK },
    };
    await this.#next().transactWrite({ TransactItems: [{ Update }, { Put: { TableName: 'orders', Item: order } }] });
  }
}

/** @param {Way} way */
exports.connect = async (way) => new DynamoDbStore(way, await Promise.all(way.urls.map((url) => clientOf(way.client, url))));
