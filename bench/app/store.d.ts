// The calls that the application needs from a store. Each file in stores/ makes them with one driver.
// A call that throws may have taken effect or not.

export type Table = 'items' | 'proposals' | 'limits' | 'requests' | 'products' | 'orders';
/** `k` is the key. `n` counts the row's writes, including the first. records.js names the other fields. */
export type Row = { k: string; n: number; [field: string]: string | number };

export interface Store {
  /** Creates all tables, empty. */
  create(): Promise<void>;
  /** Adds new rows in bulk. */
  fill(table: Table, rows: Row[]): Promise<void>;
  /** Does the upkeep that is usual after a bulk load. */
  settle?(): Promise<void>;
  /** Reads every row's `k` and `n`, with all acknowledged writes. */
  scan(table: Table): AsyncIterable<Row>;
  close(): Promise<void>;

  get(table: Table, k: string): Promise<Row | undefined>;
  /** Reads items from `k` on, in order, but only within its partition. */
  range(k: string, limit: number): Promise<Row[]>;
  /** Reads the keys and titles of an author's proposals by an index, the latest published first. */
  list(author: string, limit: number): Promise<object[]>;

  // A write returns the row's new `n`, or 0 if its condition failed.

  /** The condition: the row does not exist. */
  insert(table: Table, row: Row): Promise<number>;
  /** Sets one field of an existing row. With `expected`, the condition is that `n` has this value. */
  update(table: Table, k: string, field: string, value: string, expected?: number): Promise<number>;
  /** Counts a hit in `limits`, and creates the row if needed. */
  hit(k: string): Promise<number>;
  /** Counts a sale in its product and inserts the order, atomically. Throws if the product's `n` has reached STOCK. */
  sell(product: string, order: Row): Promise<void>;
}

/** A way to call a store. */
export interface Way {
  /** A file in stores/. */
  driver: string;
  urls: string[];
  /** Whether reads must show every acknowledged write. Otherwise they are the driver's default. */
  strong: boolean;
  /** For DynamoDB's API, a client of stores/dynamodb_clients.js. For PostgreSQL, `pg` or `postgresjs`. */
  client: string;
  /** For PostgreSQL and Valkey, the connections of this process. */
  pool: number;
}
