// replica_set.js form|step-down|wait HOST:PORT...: controls MongoDB's replica set "bench", whose package has no shell.
// It waits until all members serve, and prints the primary.
'use strict';

const { setTimeout: sleep } = require('node:timers/promises');
const { MongoClient } = require('mongodb');

const WAIT_LIMIT_MS = 120_000;

/** @param {string[]} words */
async function main([verb, ...hosts]) {
  const admins = hosts.map((host) => new MongoClient(`mongodb://${host}`, { directConnection: true }).db('admin'));
  async function primary() {
    while (performance.now() < WAIT_LIMIT_MS) {
      const states = await Promise.all(admins.map((admin) => admin.command({ hello: 1 })));
      const others = states.filter((state) => !state.secondary);
      if (others.length === 1 && others[0].isWritablePrimary) return states.indexOf(others[0]);
      await sleep(250);
    }
    throw new Error('the replica set does not serve');
  }
  if (verb === 'form') await admins[0].command({ replSetInitiate: { _id: 'bench', members: hosts.map((host, _id) => ({ _id, host })) } });
  if (verb === 'step-down') await admins[await primary()].command({ replSetStepDown: 60 });
  console.log(hosts[await primary()]);
  process.exit();
}

main(process.argv.slice(2));
