// A caller reads lines of JSON, [COMMAND, ARGUMENT], and answers each with a line.
// Only `stop` has no answer: it ends a run early. The process ends with its input, and when a command fails.
'use strict';

const { createInterface } = require('node:readline');

/** @param {Record<string, (argument: any) => unknown>} commands */
exports.obey = (commands) =>
  createInterface({ input: process.stdin })
    .on('line', async (line) => {
      const [command, argument] = JSON.parse(line);
      const answer = await commands[command](argument);
      if (command !== 'stop') console.log(JSON.stringify(answer ?? null));
    })
    .on('close', () => process.exit());
