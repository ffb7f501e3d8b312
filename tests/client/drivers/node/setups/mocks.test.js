// A program's tests keep their mocks, whatever its options.
'use strict';

const assert = require('node:assert/strict');
const fs = require('node:fs');
const { it } = require('node:test');
const { DynamoDBDocumentClient } = require('@aws-sdk/lib-dynamodb');
const { mockClient } = require('aws-sdk-client-mock');
const { counts, fast, gateway, get, runNode } = require('../support');

function byNock(test, { endpoint }) {
  const { default: nock = require('nock') } = require('nock');
  if (!nock.isActive()) nock.activate();
  test.after(() => nock.restore());
  nock(endpoint, { allowUnmocked: true }).matchHeader('x-amz-target', /DeleteItem/).post('/').twice().reply(200, {});
}

function byClientMock(test, target) {
  const mock = mockClient(target);
  test.after(() => mock.restore());
  mock.resolves({});
}

for (const [name, start] of Object.entries({
  'aws-sdk-client-mock on the class': (test) => byClientMock(test, DynamoDBDocumentClient),
  'aws-sdk-client-mock on the client': (test, _, db) => byClientMock(test, db),
  nock: byNock,
})) {
  for (const skipMiddleware of [[], ['send', 'http.request']]) {
    it(`${name} keeps deletes from the server, when [${skipMiddleware}] is skipped`, { timeout: 120_000 }, async (test) => {
      const fake = await gateway(test);
      const db = fast(fake.config, { skipMiddleware });
      await db.get(get('a'));
      start(test, fake.config, db);
      await db.get(get('a')); // nock lets it through, so the driver hears of bundles.
      await Promise.all([db.delete(get('a')), db.delete(get('b'))]);
      assert.deepEqual([fake.calls.filter(({ operation }) => operation !== 'GetItem'), (await counts(db)).sdk], [[], 0]);
    });
  }
}

const IMPORTS = {
  jest: (names, from) => `const ${names} = require('${from}');\n`,
  vitest: (names, from) => `import ${names} from '${from}';\n`,
};
const OUTER = 'const db = accelerate(DynamoDBDocument.from(new DynamoDB({})), { required: true });';
const INNER = 'const db = DynamoDBDocument.from(accelerate(new DynamoDB({}), { required: true }));';
const MOCKED = "expect(await db.delete({})).toBe('mocked');";
const SUITES = {
  factory: [`M.mock('@aws-sdk/lib-dynamodb', () => ({ DynamoDBDocument: { from: () => ({ delete: async () => 'mocked' }) } }));`, OUTER + MOCKED],
  automatic: ["M.mock('@aws-sdk/client-dynamodb'); M.mock('@aws-sdk/lib-dynamodb');", `${OUTER} expect(db).toBe(undefined);`],
  inner: ["M.mock('@aws-sdk/client-dynamodb'); M.mock('@aws-sdk/lib-dynamodb');",
    `DynamoDBDocument.from.mockReturnValue({ delete: async () => 'mocked' }); ${INNER} ${MOCKED}`],
  spy: ['', `${OUTER} M.spyOn(DynamoDBDocument.prototype, 'send').mockResolvedValue('mocked'); ${MOCKED}`],
  real: ['', `${INNER} await expect(db.get({ TableName: 'absent', Key: { id: Buffer.from('a') } })).rejects.toThrow(/not found/i);
    expect((await status(db)).calls.accelerated).toBe(1);`],
};

for (const [runner, mocker, ending, command] of [['jest', 'jest', 'cjs', ['jest/bin/jest.js', '--config={"testRegex":"cjs$"}', '--runInBand', '--no-watchman',
  `--cacheDirectory=${process.cwd()}/jest_cache`, '--rootDir']], ['vitest', 'vi', 'mjs', ['vitest/vitest.mjs', 'run', '--globals', '--no-cache', '--root']]]) {
  it(`${runner} keeps its mocks of modules and methods, and accelerates a real client`, async () => {
    const from = IMPORTS[runner];
    const imports = from('{ DynamoDB }', '@aws-sdk/client-dynamodb') + from('{ DynamoDBDocument }', '@aws-sdk/lib-dynamodb') +
      from('{ accelerate, status }', 'fastpath-driver');
    fs.mkdirSync(runner);
    for (const [name, [mocks, body]] of Object.entries(SUITES)) {
      fs.writeFileSync(`${runner}/${name}.test.${ending}`, `${mocks}\n${imports}test('${name}', async () => { ${body} }, 120000);`.replaceAll('M.', `${mocker}.`));
    }
    const { stdout, stderr } = await runNode(`../node_modules/${command[0]}`, ...command.slice(1), runner);
    assert.match(stdout + stderr, /Tests.*5 passed/);
  });
}
