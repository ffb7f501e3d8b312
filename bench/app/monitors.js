// The monitors of a caller. Each traces every call and exports nothing. It must start before the SDK is loaded.
'use strict';

/** @typedef {(work: () => Promise<void>) => Promise<void>} Trace It runs the work within a new trace. */

/** @type {Record<string, () => Trace>} */
const MONITORS = {
  otel() {
    const { NodeTracerProvider } = require('@opentelemetry/sdk-trace-node');
    const { AwsInstrumentation } = require('@opentelemetry/instrumentation-aws-sdk');
    const { HttpInstrumentation } = require('@opentelemetry/instrumentation-http');
    new NodeTracerProvider().register();
    for (const instrumentation of [new AwsInstrumentation(), new HttpInstrumentation()]) instrumentation.enable();
    require('node:http');
    const tracer = require('@opentelemetry/api').trace.getTracer('application');
    return (work) => tracer.startActiveSpan('request', (span) => work().finally(() => span.end()));
  },
  sentry() {
    const Sentry = require('@sentry/node');
    Sentry.init({ dsn: 'http://unused@127.0.0.1/1', tracesSampleRate: 1, transport: () => ({ send: async () => ({}), flush: async () => true }) });
    return (work) => Sentry.startSpan({ name: 'request' }, work);
  },
};

module.exports = { MONITORS };
