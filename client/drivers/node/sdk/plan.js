// How one command is converted and retried. A plan borrows single pieces of the SDK's middleware, so documents, errors and
// retries follow the rules of the installed version.
'use strict';

const { stream } = require('../runtime');
const { PLAIN_ANSWERS, REQUESTS, TYPED_ANSWERS } = require('./shapes');

/** @import { Call } from '../call' */
/** @import { Answer } from '../wire/try' */
/** @import { Hooks, Layout } from './hooks' */
/** @import { Shape } from './shapes' */
/** @import { Entry, Handler } from './stack' */
/** @import { Json } from './values' */
/** @typedef {{operation: string, writes: boolean, request?: Shape, plain?: Shape, typed?: Shape}} Kind Without shapes, it is the SDK's. */

const READS = /^(?:Get|BatchGet|TransactGet|Query|Scan|Describe|List)/;

/** @param {string} operation @returns {Kind} */
const kindNamed = (operation) => ({ operation, writes: !READS.test(operation) });
const KINDS = new Map(Object.entries(REQUESTS).map(([name, request]) => [
  `${name}Command`, { ...kindNamed(name), request, plain: PLAIN_ANSWERS[name], typed: TYPED_ANSWERS[name] },
]));
/** A minifier renames a command's class, but not its context. @param {Json} context @returns {Kind} */
const kindOf = ({ commandName = 'Unknown' }) => KINDS.get(commandName) ?? kindNamed(commandName.replace(/Command$/, ''));

/** @param {{call: Call}} args */
const tryOnce = ({ call }) => call.tryOnce();

/** @param {Answer} answer */
function responseOf({ status, headers, text, cut }) {
  const body = cut ? new stream.Readable({ read() { this.destroy(cut); } }) : new TextEncoder().encode(text);
  return { statusCode: status, headers, body };
}

class Plan {
  #own;
  #unmarshallOptions;

  /** @param {Hooks} hooks @param {Layout} layout @param {Entry[]} own The command's. @param {Json} context @param {Json} config */
  constructor(hooks, layout, own, context, config) {
    this.kind = kindOf(context);
    this.hooks = hooks;
    this.layout = layout;
    this.context = context;
    this.#own = own;
    this.#unmarshallOptions = config.translateConfig?.unmarshallOptions;
  }

  /** Puts a list of the layout around a handler. @param {number[]} list @param {Handler} last */
  chain(list, last) {
    let handler = last;
    for (let place = list.length - 1; place >= 0; place -= 1) handler = this.#middleware(list[place])(handler, this.context);
    return handler;
  }

  /** Returns the parameters in the wire's form, or nothing if the SDK must take them. @param {Json} input @returns {Json | undefined} */
  encode(input) {
    try {
      return this.kind.request?.(input);
    } catch {
      return undefined;
    }
  }

  /** Returns the output of an ordinary success, and nothing for any other answer. @param {Answer} answer @returns {Json | undefined} */
  decode({ status, headers, text }) {
    const isDocument = this.layout.unmarshaller >= 0;
    if (status !== 200 || (isDocument && this.#needsUnmarshaller())) return undefined;
    const $metadata = {
      httpStatusCode: status,
      requestId: headers['x-amzn-requestid'] ?? headers['x-amzn-request-id'] ?? headers['x-amz-request-id'],
      extendedRequestId: headers['x-amz-id-2'],
      cfId: headers['x-amz-cf-id'],
    };
    try {
      const output = (isDocument ? this.kind.plain : this.kind.typed)?.(JSON.parse(text));
      output.$metadata = $metadata;
      return output;
    } catch {
      return undefined;
    }
  }

  /** Returns the SDK's output for an answer, or throws the SDK's error. @param {Answer} answer @returns {Promise<Json>} */
  async decodeBySdk(answer) {
    const { unmarshaller, deserializer } = this.layout;
    const deserialize = this.chain(unmarshaller < 0 ? [deserializer] : [unmarshaller, deserializer], async (args) => args);
    return (await deserialize({ response: responseOf(answer) })).output;
  }

  /** Runs `call.tryOnce` as often as the client's retry strategy says. @param {Call} call @returns {Promise<{output: Json}>} */
  withRetries(call) {
    const isOwnSignal = call.signal === this.context.__smithy_context?.abortSignal; // The cache's reads have others.
    const context = isOwnSignal ? this.context : { ...this.context, __smithy_context: { abortSignal: call.signal } };
    return this.#middleware(this.layout.retry)(tryOnce, context)({ call });
  }

  /** @param {number} at */
  #middleware(at) {
    const { entries } = this.hooks;
    return (at < entries.length ? entries[at] : this.#own[at - entries.length]).middleware;
  }

  #needsUnmarshaller() {
    for (const name in this.#unmarshallOptions) {
      if (Boolean(this.#unmarshallOptions[name]) !== (name === 'convertWithoutMapWrapper')) return true;
    }
    return this.hooks.logs && 'dynamoDbDocumentClientOptions' in this.context; // In older SDKs, it gives the logger the output.
  }
}

module.exports = { Plan, kindOf };
