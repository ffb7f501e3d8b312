/** AWS's `DynamoDBClient`, `DynamoDB`, `DynamoDBDocumentClient` or `DynamoDBDocument`. */
export interface Client {
  readonly config: object;
  readonly middlewareStack: object;
  send(...args: never[]): unknown;
}

export interface Options {
  /** If the client cannot be accelerated, fail with `NotAcceleratedError` instead of warning and using the SDK. */
  required?: boolean;
  /** Whether calls may share a request, once the server has announced bundles. The default is true. */
  bundles?: boolean;
  /** The most accelerated calls at a time. A further one fails with `TooManyCallsError`. The default is 1,000,000. */
  maxPending?: number;
  /** The names of middleware that the program accepts. It still runs, and `required` only warns if the SDK must serve for it. */
  skipMiddleware?: readonly string[];
  /** Runs at the start of each call. The function that it returns runs at the end. */
  trace?: (call: TracedCall) => ((outcome: Outcome) => void) | void;
  /** The tables whose eventually consistent gets are cached, by name. */
  cache?: Record<string, CacheOptions>;
}

export interface CacheOptions {
  /** A get sees all writes that are older than this. */
  maxAgeMs: number;
  /** The default is 16 MiB. */
  maxBytes?: number;
}

export interface TracedCall {
  /** For example "GetItem". */
  readonly operation: string;
  /** Batches and transactions have none. */
  readonly table?: string;
  /** The hook may set this W3C header. An accelerated call then tells the server its trace id. */
  traceparent?: string;
}

export interface Outcome {
  error?: Error;
  /** It is 0 if the cache answered. */
  attempts?: number;
  cached: boolean;
  requestId?: string;
}

export interface Status {
  accelerated: boolean;
  /** Why the client is not accelerated. */
  reason?: string;
  /** Whether calls are bundled now. */
  bundles: boolean;
  /** Counts since `accelerate`. `bundled` and `cached` are parts of `accelerated`. */
  calls: { accelerated: number; bundled: number; cached: number; sdk: number };
  /** The accelerated calls that have not ended. */
  pending: number;
}

/** Changes the client in place, and returns it. Its document clients follow it. A test's mock is returned as it is. */
export function accelerate<C extends Client>(client: C, options?: Options): C;

/** Examines the client and loads its credentials. It sends nothing to the database. */
export function status(client: Client): Promise<Status>;

/** Removes an item from the cache, or without a key the whole table. The key may have plain or typed values. */
export function bust(client: Client, table: string, key?: Record<string, unknown>): void;

/** With `required`: the client cannot be accelerated. The call was not sent. */
export class NotAcceleratedError extends Error {}

/** `maxPending` calls have not ended. This call was not sent. */
export class TooManyCallsError extends Error {}
