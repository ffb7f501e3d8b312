// Names the modules of Node.js for bundlers. package.json tells those for browsers to leave this file empty.
'use strict';

module.exports = {
  crypto: () => require('node:crypto'),
  dns: () => require('node:dns'),
  hooks: () => require('node:async_hooks'),
  http: () => require('node:http'),
  https: () => require('node:https'),
  net: () => require('node:net'),
  perf: () => require('node:perf_hooks'),
  stream: () => require('node:stream'),
  threads: () => require('node:worker_threads'),
  timers: () => require('node:timers'),
  tls: () => require('node:tls'),
};
