// Libraries on top of an accelerated client, and the README's examples.
'use strict';

const assert = require('node:assert/strict');
const fs = require('node:fs');
const { it } = require('node:test');
const { pathToFileURL } = require('node:url');
const { paginateQuery } = require('@aws-sdk/lib-dynamodb');
const { SpanStatusCode, trace } = require('@opentelemetry/api');
const { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } = require('@opentelemetry/sdk-trace-node');
const toolbox = require('dynamodb-toolbox');
const electro = require('electrodb');
const { counts, echo, fast, gateway, get, refusal, runNode, slow, table, times } = require('../support');

const PROGRAMS = {
  async ElectroDB(client, name) {
    const user = new electro.Entity({
      model: { service: 'shop', entity: 'user', version: '1' },
      attributes: { team: { type: 'string' }, id: { type: 'string' }, visits: { type: 'number' }, roles: { type: 'set', items: 'string' } },
      indexes: { byTeam: { pk: { field: 'p', composite: ['team'] }, sk: { field: 's', composite: ['id'] } } },
    });
    const shop = new electro.Service({ user }, { client, table: name });
    const ann = { team: 'a', id: 'ann' };
    return [
      await user.create({ ...ann, visits: 1, roles: ['owner'] }).go(),
      await user.create(ann).go().catch((error) => error.cause.name),
      await user.patch(ann).add({ visits: 1 }).go({ response: 'all_new' }),
      await user.put([{ team: 'a', id: 'bob' }]).go(),
      await user.query.byTeam({ team: 'a' }).go({ pages: 'all', consistent: true }),
      await shop.transaction.write((each) => [each.user.create(ann).commit({ response: 'all_old' })]).go(),
    ];
  },
  async 'DynamoDB-Toolbox'(documentClient, name) {
    const shop = new toolbox.Table({ name, documentClient, partitionKey: { name: 'p', type: 'string' }, sortKey: { name: 's', type: 'string' } });
    const schema = toolbox.item({ p: toolbox.string().key(), s: toolbox.string().key(), visits: toolbox.number() });
    const user = new toolbox.Entity({ name: 'user', table: shop, timestamps: false, schema });
    await user.build(toolbox.PutItemCommand).item({ p: 'a', s: 'ann', visits: 1 }).send();
    await user.build(toolbox.UpdateItemCommand).item({ p: 'a', s: 'ann', visits: toolbox.$add(1) }).send();
    return (await shop.build(toolbox.QueryCommand).entities(user).query({ partition: 'a' }).options({ consistent: true }).send()).Items;
  },
  async 'a paginator'(client, TableName) {
    await Promise.all(times(7, (n) => client.put({ TableName, Item: { p: 'a', s: `${n}` } })));
    const query = { TableName, ConsistentRead: true, KeyConditionExpression: 'p = :p', ExpressionAttributeValues: { ':p': 'a' } };
    return Array.fromAsync(paginateQuery({ client, pageSize: 3 }, query), (page) => page.Items);
  },
};

for (const [name, run] of Object.entries(PROGRAMS)) {
  it(`${name} has the same results, and all its calls are accelerated`, async () => {
    const db = fast();
    assert.deepEqual(await run(db, await table({ p: 'S', s: 'S' })), await run(slow(), await table({ p: 'S', s: 'S' })));
    const { accelerated, sdk } = await counts(db);
    assert.deepEqual([accelerated >= 3, sdk], [true, 0]);
  });
}

it('requestTimeout alone only warns', async (test) => {
  const warned = Promise.withResolvers();
  const { config } = await gateway(test, (call) => warned.promise.then(() => echo(call)));
  const db = fast({ ...config, maxAttempts: 1, requestHandler: { requestTimeout: 1, logger: { warn: warned.resolve } } });
  assert.deepEqual((await db.get(get('a'))).Item, { id: 'a' });
});

// Runs the README's blocks as one module.
async function readme(test) {
  const text = fs.readFileSync('node_modules/fastpath-driver/README.md', 'utf8');
  fs.writeFileSync('readme.mjs', `${[...text.matchAll(/```js\n(.*?)```/gs)].map(([, block]) => block).join('')}export { openTelemetry };`);
  await table({ id: 'S' }, 'users');
  const log = test.mock.method(console, 'log', () => {});
  const module = await import(pathToFileURL('readme.mjs'));
  assert.deepEqual(log.mock.calls.map((call) => call.arguments.join(' ')), [...text.matchAll(/console\.log.* \/\/ (.*)/g)].map(([, said]) => said));
  return module;
}

it("the README runs, and its hook makes OpenTelemetry's spans", async (test) => {
  const exporter = new InMemorySpanExporter();
  new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
  const fake = await gateway(test, (call) => (call.input.Key.id.S === 'c' ? refusal('AccessDeniedException') : echo(call)));
  const db = fast(fake.config, { trace: (await readme(test)).openTelemetry });
  const inSpan = (id) => trace.getTracer('test').startActiveSpan(id, (span) => db.get(get(id)).catch(() => {}).then(() => span.spanContext()));
  const parents = [await inSpan('a'), ...await Promise.all([inSpan('b'), inSpan('c')])];
  assert.deepEqual(exporter.getFinishedSpans().map((span) => [span.name, span.parentSpanContext.spanId, span.status.code === SpanStatusCode.ERROR]),
    parents.map(({ spanId }, n) => ['GetItem things', spanId, n === 2]));
  assert.deepEqual(fake.calls.map((call) => call.trace ?? call.headers.traceparent.split('-')[1]), parents.map(({ traceId }) => traceId));
});

it("OpenTelemetry's own instrumentation keeps its spans, and the calls are accelerated", async (test) => {
  const { stdout } = await runNode('-e', `
    const { NodeTracerProvider } = require('@opentelemetry/sdk-trace-node');
    new NodeTracerProvider({ spanProcessors: [{ onStart: (span) => console.log(span.name), onEnd() {} }] }).register();
    new (require('@opentelemetry/instrumentation-aws-sdk').AwsInstrumentation)();
    const { DynamoDB } = require('@aws-sdk/client-dynamodb');
    const { accelerate, status } = require('fastpath-driver');
    (async () => {
      for (const skipMiddleware of [[], ['send']]) {
        const db = accelerate(new DynamoDB({ endpoint: '${(await gateway(test)).config.endpoint}' }), { skipMiddleware });
        await db.getItem({ TableName: 'things', Key: {} });
        console.log((await status(db)).calls.accelerated);
      }
    })();`);
  assert.equal(stdout, 'DynamoDB.GetItem\n1\n'.repeat(2));
});
