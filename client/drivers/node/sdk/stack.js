// The SDK's stacks of middleware: how to list and sort them, and how to lie beneath a client's `send`.
'use strict';

/** @import { Json } from './values' */
/** @typedef {(args: any) => Promise<any>} Handler */
/** @typedef {(next: Handler, context: Json) => Handler} Middleware */
/** @typedef {{name?: string, step?: string, relation?: string, toMiddleware?: string, middleware: Middleware}} Entry */

const CHANGES = Symbol('changes');

/** Whether instrumentation or a mock has replaced a function. @param {Function} actual @param {RegExp} source A part of the original. */
const isWrapped = (actual, source) => '__wrapped' in actual || !source.test(Function.prototype.toString.call(actual));

/** Unlike `identify`, it misses no middleware whose place depends on another stack. @param {Json} stack */
function entriesOf(stack) {
  /** @type {Entry[]} */
  const entries = [];
  const add = (/** @type {unknown} */ _, /** @type {Entry} */ entry) => entries.push(entry);
  stack.applyToStack({ add, addRelativeTo: add });
  return entries;
}

/** Returns a new stack of the same SDK. @param {Json} stack @returns {Json} */
function emptied(stack) {
  const empty = stack.clone();
  for (const { middleware } of entriesOf(empty)) empty.remove(middleware);
  return empty;
}

/** Returns the indexes of the entries, the outermost first. It throws the SDK's error. @param {Json} stack @param {Entry[]} entries */
function orderOf(stack, entries) {
  /** @type {number[]} */
  const order = [];
  const sorter = emptied(stack);
  for (const [index, entry] of entries.entries()) {
    const middleware = () => order.unshift(index);
    sorter[entry.toMiddleware ? 'addRelativeTo' : 'add'](middleware, { ...entry, middleware });
  }
  sorter.resolve(() => {}, {});
  return order;
}

/** Returns the middleware and the context that a command would run with. @param {Json} command @param {Json} config */
function probe(command, config) {
  const probed = { entries: /** @type {Entry[]} */ ([]), context: /** @type {Json} */ ({}) };
  const stack = {
    concat(/** @type {Json} */ other) {
      probed.entries = entriesOf(other);
      return stack;
    },
    resolve: (/** @type {unknown} */ _, /** @type {Json} */ context) => Object.assign(probed, { context }),
  };
  command.resolveMiddleware(stack, config, {});
  return probed;
}

/** Counts a stack's changes from now on, which is cheaper than to list it at each call. Its views inherit the counter.
 * @param {any} stack @returns {{count: number}} */
function changesOf(stack) {
  if (stack[CHANGES]) return stack[CHANGES];
  const counter = { count: 0 };
  for (const name of ['add', 'addRelativeTo', 'remove', 'removeByTag']) {
    const change = stack[name];
    stack[name] = (/** @type {unknown[]} */ ...args) => {
      counter.count += 1;
      return change.apply(stack, args);
    };
  }
  Object.defineProperty(stack, CHANGES, { value: counter });
  return counter;
}

/**
 * A command joins its stack to the client's by `concat`, and then calls `resolve` on the result. This takes over `concat`.
 * Document clients share their inner client's stack. So they follow that client, unless they get a view of their own here.
 *
 * @param {Json} client
 * @param {(own: Entry[]) => Middleware | undefined} standIn Gives the driver's replacement for the whole stack, if it has one.
 * @param {Middleware} observer Otherwise it joins the SDK's stack.
 */
function lieBeneath(client, standIn, observer) {
  const stack = client.middlewareStack;
  /** @type {Json} */
  let latest;
  /** @type {Middleware} */
  let middleware;
  // It is a real stack, and always the same one, because OpenTelemetry wraps the methods of each stack that it meets.
  const shell = emptied(stack);
  /** @type {Middleware} */
  const resolve = (last, context) => middleware(last, context);
  if (isWrapped(shell.resolve, /\.reverse\(\)/)) shell.add(resolve);
  else shell.resolve = resolve; // It saves the sorting.

  const whole = (/** @type {Json} */ other) => {
    const joined = stack.clone();
    joined.use(other);
    joined.add(observer, { priority: 'high' });
    return joined;
  };
  const concat = (/** @type {Json} */ other) => {
    const found = standIn(entriesOf(other));
    if (!found) return whole(other);
    latest = other;
    middleware = found;
    return shell;
  };
  shell.concat = (/** @type {Json} */ other) => (other === latest ? concat(other) : whole(latest).concat(other)); // A document's command joins twice.

  const isDocumentClient = 'from' in client.constructor;
  client.middlewareStack = Object.assign(isDocumentClient ? Object.create(stack) : stack, { concat });
  delete client.handlers; // With `cacheMiddleware`, the client has kept the stacks of earlier calls.
}

/** Only the last handler knows the options of `send`. It gives them to the request handler at once, so a stub can catch them.
 * @param {Handler} last @param {Json} handler @returns {Json | undefined} */
function optionsOf(last, handler) {
  const owner = Object.hasOwn(handler, 'handle') ? handler : Object.getPrototypeOf(handler);
  if (!Object.hasOwn(owner, 'handle')) return undefined;
  const { handle } = owner;
  let options;
  /** @this {Json} @param {unknown} _ @param {Json} given */
  function stub(_, given) {
    if (this === handler) options = given;
  }
  if (!Reflect.set(owner, 'handle', stub)) return undefined;
  try {
    last({})?.catch(() => {}); // A handler of another class has got no request.
  } finally {
    owner.handle = handle;
  }
  return options;
}

module.exports = { changesOf, entriesOf, isWrapped, lieBeneath, optionsOf, orderOf, probe };
