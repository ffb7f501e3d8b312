// Lets the SDK build and sign one request, which is never sent. It shows the endpoint and the region, wherever they were
// configured, and whether the driver's requests would say the same.
'use strict';

const { Signer } = require('../wire/signer');
const { isKnown } = require('./hooks');
const { entriesOf, orderOf, probe } = require('./stack');

/** @import { Key } from '../wire/signer' */
/** @import { Handler } from './stack' */
/** @import { Json } from './values' */
/** @typedef {{secure: boolean, hostname: string, port: number, host: string, path: string, region: string, userAgent: string}} Endpoint */

const KNOWN_HEADERS = new Set([
  'authorization', 'baggage', 'content-length', 'content-type', 'host', 'traceparent', 'tracestate', 'user-agent',
  'x-amz-content-sha256', 'x-amz-date', 'x-amz-security-token', 'x-amz-target', 'x-amz-user-agent', 'x-amzn-trace-id',
]);
const AUTHORIZATION = /\/\d{8}\/([^/]+)\/dynamodb\/aws4_request, SignedHeaders=([^,]+),/;

/** Returns the SDK's signed request. No hook or monitor sees it. @param {Json} client @returns {Promise<Json>} */
function rehearse({ config, middlewareStack }) {
  // This command comes from the client's own copy of the SDK. A program may have several copies.
  const command = new config.endpointDiscoveryCommandCtor({});
  const probed = probe(command, config);
  const entries = [...entriesOf(middlewareStack), ...probed.entries].filter(isKnown);
  return new Promise((resolve, reject) => {
    /** @type {Handler} */
    let handler = ({ request }) => new Promise(() => resolve(request));
    for (const at of orderOf(middlewareStack, entries).reverse()) {
      const { name, middleware } = entries[at];
      if (name !== 'loggerMiddleware' && name !== 'retryMiddleware') handler = middleware(handler, probed.context);
    }
    handler(command).then(() => reject(new Error('its SDK made no request')), reject);
  });
}

/** Short-lived credentials are new at each load, so the SDK must sign again with known ones.
 * @param {Json} request @param {Json} config @param {Key} key @returns {Promise<Json>} */
async function signedWith(request, config, key) {
  const { accessKeyId, secretAccessKey, sessionToken } = await config.credentials();
  if (accessKeyId === key.accessKeyId && secretAccessKey === key.secretAccessKey && sessionToken === key.sessionToken) return request;
  return Object.create(await config.signer(), { credentialProvider: { value: async () => key } }).sign(request);
}

/** Throws the reason if the driver would write or sign this request differently. @param {Json} request @param {Key} key @returns {Endpoint} */
function endpointOf(request, key) {
  const headers = Object.fromEntries(Object.entries(request.headers).map(([name, value]) => [name.toLowerCase(), value]));
  const unknown = Object.keys(headers).find((name) => !KNOWN_HEADERS.has(name));
  if (unknown) throw new Error(`its requests have the header ${unknown}`);
  if (!headers.host) throw new Error('its requests have no header host');
  if (headers['content-type'] !== 'application/x-amz-json-1.0' || !headers['x-amz-target']?.startsWith('DynamoDB_20120810.')) {
    throw new Error("its protocol is not DynamoDB's JSON");
  }
  if (Object.keys(request.query ?? {}).length || request.username || !/^[\w/.~-]+$/.test(request.path)) {
    throw new Error('its endpoint has a query, a user or an unusual path');
  }
  const [, region = '', names = ''] = AUTHORIZATION.exec(headers.authorization) ?? [];
  const secure = request.protocol === 'https:';
  const endpoint = {
    secure,
    hostname: request.hostname.replace(/^\[|\]$/g, ''),
    port: Number(request.port) || (secure ? 443 : 80),
    host: headers.host,
    path: request.path,
    region,
    userAgent: (headers['user-agent'] ?? '').replace(/[^ -~]/g, '-'),
  };
  const lines = names.split(';').map((name) => `${name}:${headers[name]}\n`).join('');
  const body = typeof request.body === 'string' ? request.body : new TextDecoder().decode(request.body);
  if (new Signer(key, endpoint).authorization(headers['x-amz-date'] ?? '', names, lines, body) !== headers.authorization) {
    throw new Error('it signs requests in its own way');
  }
  return endpoint;
}

module.exports = { endpointOf, rehearse, signedWith };
