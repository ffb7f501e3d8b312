// caller.js ITEMS PROCESS PROCESSES: one process of the application, which bench/application_parts/application_callers.py controls.
'use strict';

const { Application } = require('./application');
const { obey } = require('./commands');
const { Load } = require('./load');
const { MONITORS } = require('./monitors');

/** @import { Table, Way } from './store' */

const [items, index, processes] = process.argv.slice(2).map(Number);
const trace = MONITORS[process.env.FASTPATH_MONITOR ?? '']?.();

/** @type {Application} */
let application;
/** @type {Load | undefined} */
let load;

/** @type {Record<string, (argument: any) => unknown>} */
const COMMANDS = {
  /** @param {Way} way */
  async connect(way) {
    await application?.store.close();
    const store = await require(`./stores/${way.driver}`).connect(way);
    application ??= new Application(store, { items, process: index, processes });
    application.store = store;
  },
  key: (key) => require('./stores/dynamodb_clients').useKey(key),
  create: () => application.store.create(),
  fill: (table) => application.fill(table),
  settle: () => application.store.settle?.(),
  /** @param {{workload: string, seconds: number, rate: number, callers: number}} run Without a rate, the loop is closed. */
  run({ workload, seconds, rate, callers }) {
    load = new Load(application.source(workload), seconds);
    return rate > 0 ? load.open(rate) : load.closed(callers, trace);
  },
  rate: (rate) => load?.setRate(rate),
  stop: () => load?.stop(),
  ledger: (table) => application.ledger.entries(table),
  /** @param {Table} table */
  async holdings(table) {
    const rows = [];
    for await (const { k, n } of application.store.scan(table)) rows.push([k, n]);
    return rows;
  },
};

obey(COMMANDS);
