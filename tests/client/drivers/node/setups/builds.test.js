// A program with the driver survives its bundler and its runtime. Where the SDK serves, the reason is true.
'use strict';

const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const fs = require('node:fs');
const path = require('node:path');
const { it } = require('node:test');
const { promisify } = require('node:util');
const vm = require('node:vm');
const esbuild = require('esbuild');
const webpack = require('webpack');
const { runNode, table } = require('../support');

Object.assign(process.env, { DO_NOT_TRACK: '1', DENO_NO_UPDATE_CHECK: '1', DENO_DIR: path.resolve('deno'), BUN_RUNTIME_TRANSPILER_CACHE_PATH: '0' });

async function program() {
  fs.writeFileSync('program.mjs', `
    import { DynamoDBClient } from '@aws-sdk/client-dynamodb';
    import { DynamoDBDocument } from '@aws-sdk/lib-dynamodb';
    import { accelerate, status } from 'fastpath-driver';
    const credentials = { accessKeyId: 'dev', secretAccessKey: 'dev' };
    const client = new DynamoDBClient({ endpoint: '${process.env.AWS_ENDPOINT_URL}', region: 'local', credentials, maxAttempts: 10 });
    const db = accelerate(DynamoDBDocument.from(client));
    const add = { TableName: '${await table({ id: 'S' })}', Key: { id: 'a' }, UpdateExpression: 'ADD n :n', ExpressionAttributeValues: { ':n': 1 } };
    db.update(add).then(() => Promise.all([db.update(add), db.update(add)])).then(async () => {
      const { Attributes: { n } } = await db.update({ ...add, ReturnValues: 'ALL_NEW' });
      const { reason, calls } = await status(db);
      console.log(JSON.stringify({ n, reason, ...calls }));
    });`);
  return path.resolve('program.mjs');
}

const ACCELERATED = { n: 4, accelerated: 4, bundled: 2, sdk: 0, cached: 0 };
const lacking = { n: 4, reason: 'its runtime or bundle lacks the module node:crypto', accelerated: 0, bundled: 0, sdk: 4, cached: 0 };
const printed = ({ stdout }) => JSON.parse(stdout);

async function byEsbuild(outfile, options) {
  await esbuild.build({ entryPoints: [await program()], bundle: true, platform: 'node', outfile, ...options });
  return outfile;
}

async function byWebpack(filename, target) {
  const { compilation } = await promisify(webpack)({
    entry: await program(), mode: 'production', target, optimization: { minimize: false }, performance: false,
    output: { path: process.cwd(), filename, publicPath: '', asyncChunks: false },
  });
  assert.deepEqual(compilation.errors, []);
  return filename;
}

// It has the globals of a web worker, and none of Node.js.
const asWorker = (file) => new Promise((resolve) => {
  const globals = {
    AbortController, AbortSignal, Blob, Headers, ReadableStream, Request, TextDecoder, TextEncoder, URL, atob, btoa, clearTimeout, crypto, fetch, setTimeout,
  };
  vm.runInNewContext(`self = globalThis; ${fs.readFileSync(file, 'utf8')}`, { ...globals, console: { warn() {}, log: (text) => resolve(JSON.parse(text)) } });
});

const MODULE = { format: 'esm', mainFields: ['module', 'main'] };
for (const [name, build] of Object.entries({
  'esbuild, as CommonJS': () => byEsbuild('out.cjs'),
  'esbuild, minified': () => byEsbuild('small.cjs', { minify: true }),
  'esbuild, as an ES module': () => byEsbuild('out.mjs', MODULE),
  "esbuild, as an ES module beside a Lambda's SDK": () => byEsbuild('lambda.mjs', { format: 'esm', external: ['@aws-sdk/*'], minify: true }),
  webpack: () => byWebpack('webpack.cjs', 'node'),
})) {
  it(`${name}: the calls are accelerated`, async () => assert.deepEqual(printed(await runNode(await build())), ACCELERATED));
}

it('an ES module in a Node.js without getBuiltinModule: the SDK serves', async () => {
  const file = await byEsbuild('old.mjs', { ...MODULE, banner: { js: 'delete process.getBuiltinModule;' } });
  assert.deepEqual(printed(await runNode(file)), lacking);
});

for (const [name, build] of Object.entries({
  esbuild: () => byEsbuild('browser.js', { platform: 'browser' }),
  webpack: () => byWebpack('worker.js', 'webworker'),
})) {
  it(`${name}, for a browser: the SDK serves`, async () => assert.deepEqual(await asWorker(await build()), lacking));
}

const [bun, deno] = process.arch === 'arm64' ? ['aarch64', 'arm64'] : ['x64', 'x64'];
for (const [name, file, ...args] of [
  ['Bun', `@oven/bun-linux-${bun}/bin/bun`, '--no-install'],
  ['Deno', `@deno/linux-${deno}-glibc/deno`, 'run', '--no-remote', '--allow-read', '--allow-env', '--allow-sys', '--allow-net=127.0.0.1'],
]) {
  it(`${name}: the calls are accelerated`, async () => {
    assert.deepEqual(printed(await promisify(execFile)(`../node_modules/${file}`, [...args, await program()], { timeout: 120_000 })), ACCELERATED);
  });
}
