// Under real monitors, calls are accelerated and keep their spans.
'use strict';

const assert = require('node:assert/strict');
const dgram = require('node:dgram');
const { once } = require('node:events');
const http = require('node:http');
const { it } = require('node:test');
const { listen, runNode, table } = require('../support');

for (const monitor of ['OpenTelemetry', 'Sentry', 'Datadog', 'X-Ray', 'Powertools']) {
  it(`${monitor} has the spans that it has with the SDK`, async (test) => {
    const { host } = new URL((await listen(test, http.createServer((_, response) => response.end('{}')))).endpoint);
    const udp = dgram.createSocket('udp4').bind(0, '127.0.0.1').unref();
    await once(udp, 'listening');
    Object.assign(process.env, {
      SINK: host,
      AWS_XRAY_DAEMON_ADDRESS: `udp:127.0.0.1:${udp.address().port} tcp:${host}`,
      DD_DOGSTATSD_HOST: '127.0.0.1',
      DD_DOGSTATSD_PORT: udp.address().port,
      DD_CRASHTRACKING_ENABLED: 'false',
      DD_INSTRUMENTATION_TELEMETRY_ENABLED: 'false',
      DD_REMOTE_CONFIGURATION_ENABLED: 'false',
      DD_TRACE_STARTUP_LOGS: 'false',
    });
    const TableName = await table({ id: 'S' });
    const run = async (way) => JSON.parse((await runNode('setups/monitored.js', monitor, way, TableName)).stdout.trim().split('\n').at(-1));
    const [expected, { result, spans, calls }] = [await run('sdk'), await run('driver')];
    test.diagnostic(`${spans.length} spans, ${JSON.stringify(calls)}`);
    assert.deepEqual([result, spans], [expected.result, expected.spans]);
    assert.deepEqual([spans.length >= 13, calls.accelerated, calls.sdk, calls.bundled > 0], [true, spans.length, 0, true]);
  });
}
