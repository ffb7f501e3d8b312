// How the commands of one class are converted and retried. A plan borrows single pieces of the SDK's middleware, so documents,
// errors and retries follow the rules of the installed version.
'use strict';

const { Readable } = require('node:stream');
const { checkMiddleware, entriesOf, middlewareNamed } = require('./hooks');
const { PLAIN_ANSWERS, REQUESTS, TYPED_ANSWERS } = require('./shapes');

/** @import { Call } from '../call' */
/** @import { Answer } from '../wire/try' */
/** @import { Entry } from './hooks' */
/** @import { Json } from './values' */
/** @typedef {{operation: string, sample: Json, entries: Entry[], context: Json}} Probe */

const ignore = () => {};
/** @param {{call: Call}} args */
const tryOnce = ({ call }) => call.tryOnce();

/** @param {Answer} answer */
function responseOf({ status, headers, text, cut }) {
  const body = cut ? new Readable({ read() { this.destroy(cut); } }) : new TextEncoder().encode(text);
  return { statusCode: status, headers, body };
}

/** Returns a new command of the same class, or nothing for a subclass that does more than the SDK's. @param {Json} command */
function sampleOf(command) {
  let definitions = 0;
  for (let each = Object.getPrototypeOf(command); each; each = Object.getPrototypeOf(each)) {
    if (Object.hasOwn(each, 'resolveMiddleware')) definitions += 1;
  }
  try {
    const sample = definitions === 1 && Reflect.construct(command.constructor, [{}]);
    return sample && !entriesOf(sample.middlewareStack).length ? /** @type {Json} */ (sample) : undefined;
  } catch {
    return undefined;
  }
}

/** Asks a command for its operation, since a minifier renames its class. @param {Json} sample @param {Json} client @returns {Probe} */
function probe(sample, { config, middlewareStack }) {
  const entries = entriesOf(middlewareStack);
  /** @type {Json} */
  let context = {};
  const stack = {
    concat(/** @type {Json} */ other) {
      entries.push(...entriesOf(other));
      return stack;
    },
    resolve(/** @type {unknown} */ _, /** @type {Json} */ given) {
      context = given;
    },
  };
  sample.resolveMiddleware(stack, config, {});
  return { operation: context.commandName.replace(/Command$/, ''), sample, entries, context };
}

class Plan {
  /** The result of #marshal, which calls its successor before it returns. @type {Json | undefined} */
  #marshalled;
  #marshal;
  #deserialize;
  #retry;
  #sample;
  #context;
  #unmarshallOptions;
  #requestShape;
  #answerShape;

  /** Throws the reason if the SDK lacks a piece. @param {Probe} probed @param {Json} config @param {readonly string[]} skipped */
  constructor({ operation, sample, entries, context }, config, skipped) {
    checkMiddleware(entries, skipped);
    this.operation = operation;
    this.#sample = sample;
    this.#context = context;
    this.#requestShape = REQUESTS[operation];
    this.#answerShape = (sample.clientCommand ? PLAIN_ANSWERS : TYPED_ANSWERS)[operation];
    this.#retry = middlewareNamed(entries, 'retryMiddleware');
    this.#deserialize = middlewareNamed(entries, 'deserializerMiddleware')(async (args) => args, context);
    if (!sample.clientCommand) {
      if (!('getEndpointParameterInstructions' in sample.constructor)) throw new Error(`its SDK has an unknown kind of command for ${operation}`);
      return;
    }
    this.#unmarshallOptions = config.translateConfig?.unmarshallOptions;
    this.#deserialize = middlewareNamed(entries, 'DocumentUnmarshall')(this.#deserialize, context);
    this.#marshal = middlewareNamed(entries, 'DocumentMarshall')(async ({ input }) => { this.#marshalled = input; }, context);
    if (!this.#typed({})) throw new Error('its SDK converts documents in an unknown way');
  }

  /** Returns the parameters in the wire's form, or nothing if the SDK must take the command. @param {Json} command @returns {Json | undefined} */
  encode(command) {
    try {
      if (entriesOf(command.middlewareStack).length || command.resolveMiddleware !== this.#sample.resolveMiddleware) return undefined;
      if (!this.#marshal) return this.#requestShape(command.input);
      return command.input === command.clientCommand.input ? this.#requestShape(this.#typed(command.input)) : undefined;
    } catch {
      return undefined;
    }
  }

  /** Returns the output of an ordinary success, and nothing for any other answer. @param {Answer} answer @returns {Json | undefined} */
  decode({ status, headers, text }) {
    if (status !== 200 || this.#hasUnmarshallOptions()) return undefined;
    const $metadata = {
      httpStatusCode: status,
      requestId: headers['x-amzn-requestid'] ?? headers['x-amzn-request-id'] ?? headers['x-amz-request-id'],
      extendedRequestId: headers['x-amz-id-2'],
      cfId: headers['x-amz-cf-id'],
    };
    try {
      const output = this.#answerShape(JSON.parse(text));
      output.$metadata = $metadata;
      return output;
    } catch {
      return undefined;
    }
  }

  /** Returns the SDK's output for an answer, or throws the SDK's error. @param {Answer} answer @returns {Promise<Json>} */
  async decodeBySdk(answer) {
    return (await this.#deserialize({ response: responseOf(answer) })).output;
  }

  /** Runs `call.tryOnce` as often as the client's retry strategy says. @param {Call} call @returns {Promise<{output: Json}>} */
  withRetries(call) {
    const context = call.signal ? { ...this.#context, __smithy_context: { abortSignal: call.signal } } : { ...this.#context };
    return this.#retry(tryOnce, context)({ call });
  }

  #hasUnmarshallOptions() {
    for (const name in this.#unmarshallOptions) {
      if (Boolean(this.#unmarshallOptions[name]) !== (name === 'convertWithoutMapWrapper')) return true;
    }
    return false;
  }

  /** Returns nothing if the SDK refuses the document. @param {Json} input */
  #typed(input) {
    this.#sample.input = input; // Older SDKs read it here.
    this.#marshal?.({ input }).catch(ignore);
    const typed = this.#marshalled;
    this.#marshalled = this.#sample.input = undefined;
    return typed;
  }
}

module.exports = { Plan, probe, sampleOf };
