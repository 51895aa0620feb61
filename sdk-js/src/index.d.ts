/**
 * Write numax modules in JavaScript and TypeScript.
 *
 * A module exports any of these, and numax calls them:
 *
 * | export | when |
 * |---|---|
 * | `default` with `fetch(request: Request, env): Response \| Promise<Response>`, such as a Hono app | for each HTTP request |
 * | `run()` | once; the module is a command |
 * | `init()`, `shutdown()` | first and last, in the instance that hears of timers, changes and messages |
 *
 * It registers functions at the top level: {@link every}, {@link cron}, {@link watch}, {@link subscribe}, {@link onPeer}.
 *
 * Code outside of functions runs while the module is built. What it computes is part of the component; it can name values and
 * register functions, but not call numax, ask for random numbers or read the clock. Requests are answered by instances of
 * their own, as a rule a fresh one each: keep state in numax, not in variables.
 *
 * **All or nothing.** What a handler writes is one batch. An exception takes it back, and so does any answer of 500 or more,
 * whoever made it. Other answers keep it. Waiting for the outside ends a turn, and commits; a body of up to 1 MiB is there
 * before the handler runs, so reading it does not.
 *
 * **Values** are named, not opened: `counter('demo:visits')` is a constant, and naming one makes nothing. What was never written
 * reads as 0, undefined or empty. Who removes takes away what this node has seen; what others write at the same time stays.
 *
 * **Limits.** A key, a field's name, an element and a topic have at most 8 KiB, a value 1 MiB. Keys that begin with `__nx/` are
 * reserved. A turn writes at most 10,000 operations and 4 MiB, and changes or removes at most 64 MiB of stored values.
 * It holds at most 100 locks, and publishes at most 1,000 messages and 1 MiB. {@link inTurns} spreads more over several turns.
 * Strings are Unicode text: half of a surrogate pair is refused.
 *
 * **Errors.** An argument of a wrong type is a TypeError, everything else a {@link NumaxError}. Reading fails with `denied`, `invalid`
 * and `unavailable`, writing with `quota` as well. A call that failed has changed nothing, and what the turn wrote before stays.
 */

/** What is stored: bytes, or text in UTF-8. Anything else goes as {@link json}. */
export type Data = string | Uint8Array | ArrayBuffer | ArrayBufferView;

/** Bytes that can read themselves. In JSON and in templates they show as their text. */
export interface Value extends Uint8Array {
  text(): string;
  /** Throws a SyntaxError when it is no JSON. */
  json<T = any>(): T;
}

/** Anything as JSON, to be stored: strings too, which stand between quotation marks then. */
export function json(x: unknown): Value;

/** An error that becomes this answer. What the turn wrote is taken back. */
export class HttpError extends Error {
  constructor(status: number, message?: string);
  readonly status: number;
  /** Takes back what the turn wrote, and makes the answer; Hono calls this. An `onError` of your own has to. */
  getResponse(): Response;
}

/** Why a call was refused: who can help is the operator, the caller, time, or the node. */
export type Code = 'denied' | 'invalid' | 'quota' | 'unavailable';

/** A call was refused. If it is not caught, it is logged with its stack, and the client gets 403, 500, 429 or 503. A wrong search text gets 400. */
export class NumaxError extends HttpError {
  constructor(code: Code, detail: string);
  readonly code: Code;
  /** What is wrong; for `denied` the line that is missing in the policy. */
  readonly detail: string;
  /** A text for the client. Unlike `message` and `detail`, it names no nodes, flags, policy lines or SQL. */
  readonly publicMessage: string;
}

/** Part of a listing, in byte order: what all of these allow. In a list, `after` and `before` are ids, and there is no `prefix`. */
export interface Range {
  prefix?: string;
  after?: string;
  before?: string;
  /** From the end to the beginning. */
  backwards?: boolean;
  /** The most entries to return or remove. 0, the default, means no limit. */
  limit?: number;
}

/** The names of the families, in policies and in {@link Change}. */
export type Family = 'counters' | 'pn-counters' | 'registers' | 'maps' | 'sets' | 'lists' | 'docs';

/** One value or many, to watch and to follow. */
export interface Named {
  readonly family: Family;
  /** A key, or what keys begin with and `*`. */
  readonly pattern: string;
}

/** A counter that only grows. Its value is the sum of what every node added. */
export interface Counter extends Named {
  readonly key: string;
  /** Adds `by`, 1 if not said. `invalid` when what this node has added would pass 2^64-1. */
  increment(by?: number | bigint): void;
  /** The value. Throws a RangeError above 2^53-1, where numbers are not exact. */
  get(): number;
  /** The value, however large. */
  getBigInt(): bigint;
}

/** A counter that goes both ways, and below zero when two nodes take away what was there once. */
export interface PnCounter extends Counter {
  /** Adds `by`, which can be negative. */
  increment(by?: number | bigint): void;
  /** Subtracts `by`, which can be negative. */
  decrement(by?: number | bigint): void;
}

/** One value; of concurrent writes the later one wins. */
export interface Register extends Named {
  readonly key: string;
  get(): Value | undefined;
  contains(): boolean;
  set(value: Data): void;
  /** Writes a value where there is none. It gives way to any other write, wherever and whenever that was made. */
  setDefault(value: Data): void;
  remove(): void;
}

/** What maps, sets and lists share. Iterating gives {@link entries}. */
export interface Collection<Entry> extends Named, Iterable<Entry> {
  readonly key: string;
  size(): number;
  /** Fetched page by page: what changes behind the place reached is not seen, what changes after it is. */
  entries(within?: Range): Generator<Entry, void, undefined>;
  /** Removes what lies within a range, or as much as this turn still takes; false when some is left for another turn. */
  clear(within?: Range): boolean;
  /**
   * Removes all of a range, in as many turns as it takes.
   * Beyond `ops_per_sec` it fails with `quota`; what it has committed stays removed, so call it again later.
   */
  sweep(within?: Range): void;
}

/** Fields, each like a {@link Register}. */
export interface SharedMap extends Collection<[field: string, value: Value]> {
  get(field: string): Value | undefined;
  getMany(fields: Iterable<string>): (Value | undefined)[];
  contains(field: string): boolean;
  set(field: string, value: Data): void;
  /** As {@link Register.setDefault}. */
  setDefault(field: string, value: Data): void;
  remove(field: string): void;
}

/** A set in which an addition wins over a concurrent removal. */
export interface SharedSet extends Collection<string> {
  add(element: string): void;
  remove(element: string): void;
  contains(element: string): boolean;
}

/** Where in a list. A neighbour that is gone still says where it stood. */
export type Place = 'first' | 'last' | { before: string } | { behind: string };

/** A list whose elements have ids. */
export interface SharedList extends Collection<[id: string, value: Value]> {
  /** Puts a value there and gives its id. Name the neighbour that it belongs to. */
  insert(where: Place, value: Data): string;
  /** Moves an element, which keeps its id. `invalid` when it is gone. */
  move(id: string, where: Place): void;
  get(id: string): Value | undefined;
  /** Writes an element anew, where it stands. `invalid` when it is gone. */
  set(id: string, value: Data): void;
  remove(id: string): void;
}

/** A text that many edit at once. An index counts UTF-16 units, as strings do; `invalid` beyond the end and within a character. */
export interface Part {
  readonly key: string;
  readonly name: string;
  get(): string;
  /** Makes it read so, by editing only what differs. */
  set(text: string): void;
  insert(index: number, chunk: string): void;
  remove(index: number, length: number): void;
  toString(): string;
}

/** A Yjs document. From its first edit on a turn holds it. */
export interface Doc extends Named {
  readonly key: string;
  /** The part `text`, which is all that a text needs. */
  text(): Part;
  part(name: string): Part;
  /** The whole document: texts as lists of Quill's operations. */
  json(): any;
  clear(): void;
  stateVector(): Uint8Array;
  /** What a replica with this state vector lacks, or everything, as a Yjs update in format 1. */
  diff(since?: Uint8Array): Uint8Array;
  applyUpdate(update: Uint8Array): void;
}

/** Values of this node alone: durable, ordered, never replicated. */
export interface Local extends Iterable<[key: string, value: Value]> {
  get(key: string): Value | undefined;
  getMany(keys: Iterable<string>): (Value | undefined)[];
  contains(key: string): boolean;
  set(key: string, value: Data): void;
  remove(key: string): void;
  entries(within?: Range): Generator<[key: string, value: Value], void, undefined>;
  /** As {@link Collection.clear}. */
  clear(within?: Range): boolean;
  /** As {@link Collection.sweep}. */
  sweep(within?: Range): void;
}

/** All values of a family whose keys begin so. Iterating gives the keys. */
export interface Keys extends Named, Iterable<string> {
  keys(within?: Range): Generator<string, void, undefined>;
}

/** The same where a key has one value. Iterating gives keys with values. */
export interface Entries<T, Missing = T> extends Named, Iterable<[key: string, value: T]> {
  entries(within?: Range): Generator<[key: string, value: T], void, undefined>;
  getMany(keys: Iterable<string>): Missing[];
}

/** Counters; what is above 2^53-1 is a RangeError. */
export interface Tallies extends Entries<number> {
  getManyBigInt(keys: Iterable<string>): bigint[];
}

export function counter(key: string): Counter;
export function pnCounter(key: string): PnCounter;
export function register(key: string): Register;
export function map(key: string): SharedMap;
export function set(key: string): SharedSet;
export function list(key: string): SharedList;
export function doc(key: string): Doc;
export const local: Local;

export function counters(prefix?: string): Tallies;
export function pnCounters(prefix?: string): Tallies;
export function registers(prefix?: string): Entries<Value, Value | undefined>;
export function maps(prefix?: string): Keys;
export function sets(prefix?: string): Keys;
export function lists(prefix?: string): Keys;
export function docs(prefix?: string): Keys;

/** A cell of a result. An integer is a number if it is safe, and otherwise a BigInt. A `json` column is text. */
export type SqlValue = null | number | bigint | string | Uint8Array;

/** What a placeholder takes. A whole number binds as an integer, and a boolean as 1 or 0. `undefined` is a TypeError. */
export type SqlParameter = SqlValue | boolean | ArrayBuffer | ArrayBufferView;

/** A query for {@link follow}. Creating it runs nothing. */
export interface LiveQuery {
  readonly statement: string;
  readonly parameters: readonly SqlParameter[];
}

/** Read-only queries, in SQLite's dialect, on the tables that the policy declares under `[tables]` and `[database]`. */
export interface Sql {
  /**
   * Runs one SELECT statement, with one parameter for each placeholder, and returns one object for each row.
   * `invalid` for any other statement, for two columns with one name, and for a result above 10,000 rows or 4 MiB.
   * It sees the writes of its own turn.
   */
  <Row = Record<string, SqlValue>>(statement: string, ...parameters: SqlParameter[]): Row[];
  /** The same as a tagged template. Each value is bound as a parameter, and never becomes part of the statement. */
  <Row = Record<string, SqlValue>>(statement: TemplateStringsArray, ...parameters: SqlParameter[]): Row[];
  /** Runs a query, and returns one array for each row, so columns can have the same name. This is also a tagged template. */
  values<Row extends unknown[] = SqlValue[]>(statement: string | TemplateStringsArray, ...parameters: SqlParameter[]): Row[];
  /** Names a query for {@link follow}. This is also a tagged template. */
  live(statement: string | TemplateStringsArray, ...parameters: SqlParameter[]): LiveQuery;
  /**
   * Turns a user's text into a value for `MATCH` that finds the rows with all of its words. The last word can be the start of a
   * longer one. Nothing in the text is an operator, and a text without words matches no row.
   */
  searchTerms(text: string): string;
}
export const sql: Sql;

/** SQLite has refused a statement of {@link database}, which has changed nothing. The message is SQLite's. */
export class SqliteError extends Error {
  constructor(message: string, code: string);
  /** The name of SQLite's result code, as in better-sqlite3: `SQLITE_CONSTRAINT_UNIQUE`, or `SQLITE_ERROR` for a syntax error. */
  readonly code: string;
}

/** What a statement has returned and changed. */
export interface Executed<Row = SqlValue[]> {
  /** Several columns can have the same name. */
  columns: string[];
  /** The rows of a query or of a RETURNING clause, with one value for each column. */
  rows: Row[];
  /** How many rows the statement itself has inserted, updated or deleted. */
  changes: number;
  /** The id of the last row that the statement has inserted into a table with an INTEGER PRIMARY KEY. */
  lastId: number | bigint | undefined;
}

/** The SQLite database that the policy declares under `[database]`. All its drivers share the call's one transaction. */
export interface Database {
  /**
   * Runs one statement, with one parameter for each placeholder: a query, INSERT, UPDATE or DELETE, or one that controls a
   * transaction or savepoint. Its writes belong to the turn. This is also a tagged template.
   *
   * It throws a {@link SqliteError} if SQLite refuses the statement. A write that does not merge is `unavailable` without a
   * majority, and a change of the schema is `invalid`.
   */
  execute<Row extends unknown[] = SqlValue[]>(statement: string | TemplateStringsArray, ...parameters: SqlParameter[]): Executed<Row>;
  /** A binding for `drizzle-orm/d1`: `drizzle(database.d1())`. Top-level code can create it. */
  d1(): D1Binding;
  /** A connection for Kysely: `new SqliteDialect({ database: database.sqlite() })`. Top-level code can create it. */
  sqlite(): SqliteConnection;
}
export const database: Database;

/** The part of Cloudflare's D1 API that Drizzle uses. Unlike D1, it also runs BEGIN and savepoints. */
export interface D1Binding {
  prepare(statement: string): D1Statement;
  /** Runs all statements or none. In its rows, the earlier columns of a repeated name get their position as a suffix, as in `id:0`. */
  batch<Row = Record<string, SqlValue>>(statements: D1Statement[]): Promise<D1Outcome<Row>[]>;
}

/** Of two columns with one name, a row that is an object has the later one. `raw` returns both. */
export interface D1Statement {
  /** A copy with these parameters. */
  bind(...parameters: SqlParameter[]): D1Statement;
  all<Row = Record<string, SqlValue>>(): Promise<D1Outcome<Row>>;
  /** The same as `all`. */
  run<Row = Record<string, SqlValue>>(): Promise<D1Outcome<Row>>;
  /** The first row, or one of its columns; null without a row. */
  first<T = Record<string, SqlValue>>(column?: string): Promise<T | null>;
  /** One array for each row. With `columnNames`, an array of the names comes first. */
  raw<Row = SqlValue[]>(options?: { columnNames?: boolean }): Promise<Row[]>;
}

export interface D1Outcome<Row = Record<string, SqlValue>> {
  success: true;
  results: Row[];
  /** `last_row_id` is 0 if the statement has inserted no row with an id. */
  meta: { changes: number; last_row_id: number | bigint };
}

/** The part of better-sqlite3's `Database` that Kysely uses. */
export interface SqliteConnection {
  /** An error in the statement shows when it runs. */
  prepare(statement: string): SqliteStatement;
  /** Does nothing. */
  close(): void;
}

/** Parameters come as arguments, or in an array. Of two columns with one name, a row has the later one, as in better-sqlite3. */
export interface SqliteStatement {
  /** Whether the statement is a query, or has a RETURNING clause. */
  readonly reader: boolean;
  all(...parameters: unknown[]): Record<string, SqlValue>[];
  get(...parameters: unknown[]): Record<string, SqlValue> | undefined;
  /** Reads the whole result first. */
  iterate(...parameters: unknown[]): IterableIterator<Record<string, SqlValue>>;
  /** `lastInsertRowid` is 0 if the statement has inserted no row with an id. */
  run(...parameters: unknown[]): { changes: number; lastInsertRowid: number | bigint };
}

/**
 * A value and counters that disappear by themselves. The value and the counters of one key are independent.
 * `ttl` and `window` are whole milliseconds, between 1 ms and 3,650 days.
 */
export interface Expiring {
  readonly family: 'expiring';
  readonly key: string;
  /** The value; undefined if there is none, or if it has expired. */
  get(): Value | undefined;
  /** Writes a value that expires after `ttl`. Of concurrent writes the later one wins, with its deadline. */
  set(value: Data, options: { ttl: number }): void;
  /** Removes the value and resets the counters. */
  remove(): void;
  /** Adds to the counter of the current window, and returns its total on this node, with other open turns. Windows are aligned to the Unix epoch. */
  increment(by: number | bigint, options: { window: number }): number;
  /** The total of the current window on this node, with other open turns. */
  count(options: { window: number }): number;
}
export function expiring(key: string): Expiring;

/** Keys with at most one owner in the whole cluster. An owner is a text of 1 to 1,024 bytes. */
export const claims: {
  /**
   * Makes `owner` the key's owner and returns true, or returns false if the key has another owner. The owner can claim its key again.
   * This commits the turn, and a later rollback does not release the key. After `ttl` milliseconds the nodes remove the claim.
   * `unavailable` without a majority of the voters: retry with the same owner.
   */
  claim(key: string, owner: string, options?: { ttl?: number }): boolean;
  /** The key's owner as this node knows it. The answer can be stale. */
  owner(key: string): string | undefined;
  /** Frees the key if `owner` owns it, and returns whether it did. This is a write of the open turn. */
  release(key: string, owner: string): boolean;
};

/** Describes one version of a file. */
export interface BlobInfo {
  /** The length in bytes. */
  size: number;
  /** The media type, such as `image/png`. */
  type: string;
  /** Identifies the content and its type. The `ETag` header has this text in quotes. */
  etag: string;
}

/** What a file is made from. `null`, the body of a request without one, makes an empty file. */
export type BlobSource = Data | Blob | ReadableStream<Uint8Array> | AsyncIterable<Data> | Iterable<Data> | null;

/** A file of up to 256 MiB, which every node stores. A reader sees the whole old file or the whole new one. */
export interface SharedBlob {
  readonly key: string;
  /**
   * Stores the source piece by piece, and then replaces the file as a write of the open turn. If the source or a call fails, the upload
   * is discarded and the old file stays. `type` defaults to the type of a `Blob`, and otherwise to `application/octet-stream`.
   */
  put(source: BlobSource, options?: { type?: string | null }): Promise<BlobInfo>;
  /**
   * The response with which the host sends the file, or 404 if there is none. The host handles `Range`, `If-None-Match` and HEAD.
   * The file is an attachment unless `inline` is true. The response has no body in the module; keep its status and its headers.
   */
  response(request?: Request, options?: { inline?: boolean; filename?: string; headers?: HeadersInit }): Response;
  /**
   * Reads the file, or up to `length` bytes from `offset`, piece by piece; undefined if there is none. The stream fails with `unavailable`
   * if the file is replaced or removed.
   */
  stream(range?: { offset?: number; length?: number }): ReadableStream<Uint8Array> | undefined;
  /** Describes the file; undefined if there is none. */
  info(): BlobInfo | undefined;
  /** Removes the file; nothing happens if there is none. */
  remove(): void;
}
export function blob(key: string): SharedBlob;

/** All files whose keys begin with a prefix. Iterating gives the keys. */
export interface Blobs extends Iterable<string> {
  keys(within?: Range): Generator<string, void, undefined>;
}
export function blobs(prefix?: string): Blobs;

/** Calls `f` on every node that runs the module, so many milliseconds after its last call has ended. */
export function every(milliseconds: number, f: () => unknown): void;
/** Calls `f` by a cron expression of five fields, in UTC. */
export function cron(expression: string, f: () => unknown, options?: { scope?: 'one-node' | 'every-node' }): void;

/** A value has changed. */
export interface Change {
  family: Family;
  key: string;
  /** Fields, elements or ids that changed; empty when they are too many, and in other families. */
  entries: string[];
  /** Whether something was removed and nothing written in its place. */
  removed: boolean;
  /** Whether this came from another node. */
  remote: boolean;
  /** The node that wrote it, if it is known. */
  node?: string;
}
/** Calls `f` when these values change; not for what this instance wrote itself. After an exception they come again. */
export function watch(values: Named, f: (changes: Change[]) => unknown): void;

/** A message of a module. */
export interface Message {
  topic: string;
  payload: Value;
  node: string;
}
/** Calls `f` for messages on these topics: `*` stands for one segment, a last `>` for the rest. */
export function subscribe(topics: string, f: (message: Message) => unknown): void;
/** Sends a message when the turn is committed, to the members reachable now. */
export function publish(topic: string, payload: Data): void;

/** Another member of the cluster, as this node sees it. */
export interface Peer {
  id: string;
  name: string;
  addresses: string[];
  state: 'alive' | 'suspect' | 'dead' | 'left';
  rttMicros?: number;
}
export function peers(): Peer[];
/** Calls `f` when a member comes or goes. */
export function onPeer(f: (peer: Peer) => unknown): void;

export const turn: {
  /**
   * Locks one name or several in the whole cluster, until the turn ends. The turn then sees all that earlier holders wrote.
   * A name has 1 to 1,024 bytes. The call needs `locks = true` in the policy.
   *
   * Pass all names in one call: the node sorts them, so two turns cannot wait for each other. Only `commit`, the response and the
   * end of the call may end the turn. A `fetch`, a claim, or waiting for a timer or a body stops the guest and rolls the turn back.
   *
   * It is `unavailable` without a majority of the voters, and after 5 s of waiting, or 10 s if the holder has failed.
   * It is `invalid` for more than 100 locks in one turn, and if the turn has already edited a document.
   */
  lock(names: string | readonly string[], ...more: string[]): void;
  /**
   * Returns true for the first turn with this key, on any node, and false for repeats. It locks the key as `lock` does, and writes
   * a receipt in the open turn. A rollback leaves no receipt. The receipt lasts `remember` milliseconds: 24 hours by default, and
   * at most 3,650 days.
   */
  once(key: string, options?: { remember?: number }): boolean;
  /**
   * Holds the lock of this name until the turn ends: who reads, decides and writes takes it first. Other nodes are not asked.
   * `unavailable` after 10 s, and when two wait for each other. A turn holds at most 100 locks; one more is `invalid`.
   * Waiting for a timer, a body or a `fetch` under the lock stops the handler, and rolls the turn back.
   */
  lockHere(name: string): void;
  /** Ends the turn and begins another. */
  commit(): void;
  /** Takes back what the turn has written and published, and goes on. */
  rollback(): void;
  /** How much the turn has used of its closest limit, in percent: operations, bytes, locks, messages or document edits. */
  usage(): number;
};

/**
 * Yields the items, and commits between them: after every 1,000, and whenever the turn has used half of one of its limits.
 * So one item may use up to half of each limit, such as 50 locks or 5,000 operations. A commit releases the turn's locks.
 */
export function inTurns<T>(items: Iterable<T>): Generator<T, void, undefined>;

/** One attempt of a job. */
export interface Job {
  readonly queue: string;
  /** The same in every attempt, so it can serve as an idempotency key. Jobs with the same key have the same id. */
  readonly id: string;
  /** 1 for the first attempt. */
  readonly attempt: number;
  /** Gives the job up when the handler returns: `return job.fail('bad address')`. The open turn is rolled back. */
  fail(reason: string): void;
  /** Runs the job again so many milliseconds after the handler returns. The open turn commits, and no attempt is used. */
  later(delay: number): void;
}

export interface Queue<T> {
  readonly name: string;
  /**
   * Adds a job in the open turn, and returns its id. The payload becomes JSON of at most 64 KiB. `delay` is in milliseconds, at most
   * 366 days; a negative one means now. Returns undefined, and adds nothing, if a job with this `key` is stored or has finished within
   * the queue's `remember`. Turns on two nodes can each get the id, though one job is kept. Use `turn.lock` or `turn.once` for a decision.
   */
  enqueue(payload: T, options?: { delay?: number; key?: string }): string | undefined;
  /** Removes a job in the open turn, and returns whether it was stored. Its key is free again. A running attempt continues. */
  cancel(job: { key: string } | { id: string }): boolean;
}

/**
 * Registers the handler of a queue that the policy declares as `[queues.NAME]`. Call it at the top level. Each job runs at least once.
 * When the handler returns, the job is finished together with the open turn. An exception rolls that turn back, and the job is retried.
 * The payload of a schedule is the time of its occurrence, in milliseconds since 1970.
 */
export function queue<T = any>(name: string, handler: (payload: T, job: Job) => unknown): Queue<T>;

/** Streams these values to who asked, when the answer is a success: all first, then what changes. */
export function follow(values: Named, options?: { news?: boolean }): void;
/**
 * Streams the result of a query, and then its changes. Events number a request's queries from 0.
 * `key` names the column that identifies a row: the client then receives only the rows that differ, of up to 10,000.
 * Without it, the client receives the whole result of up to 1,000 rows again.
 */
export function follow(query: LiveQuery, options?: { key?: string }): void;
/** More of what can become of a connection. */
export const live: {
  /** Makes the WebSocket an editor of this document. */
  edit(doc: Doc, options?: { write?: boolean; name?: string }): void;
  /** Passes on the messages of one topic, which cannot contain `*` or `>`. With `send`, each message of the browser becomes a POST to the same address. */
  listen(topic: string, options?: { send?: boolean }): void;
  /** The same for a pattern: `*` stands for one segment, and a last `>` for the rest. Do not build the pattern from user input. */
  listenPattern(topics: string, options?: { send?: boolean }): void;
  /** Counts this value, or this entry of it, as read. The node repeats the request when anything that the handler has read changes. */
  recheck(value: (Named & { key: string }) | Expiring, entry?: string): void;
};

/** What the module was given by `--env` and its configuration, as far as its policy lets it see. Hono has it as `c.env`. */
export const env: Readonly<Record<string, string | undefined>>;

/** The words after `--` in `numax run`. The policy needs `args = true`. */
export function args(): string[];

/** The standard input of `numax run`. Each method reads it to its end. That stops the command unless the policy has `stdin = true`. */
export const stdin: {
  bytes(): Uint8Array;
  /** Decoded as UTF-8. */
  text(): string;
};

/** About this module and its node. */
export const info: {
  name(): string;
  grants(): string[];
  node(): string;
  /** The IP address of the request's client, as a trusted proxy reports it if there is one. Undefined outside a request. */
  clientAddress(): string | undefined;
};

/**
 * An id of 32 hexadecimal digits that sorts by time. Within an instance, each id is greater than the one before. Ids that different
 * instances make in the same millisecond have no order. It needs `random` and `time` in the policy.
 *
 * With a time, it returns the bound of a range: ids made since then come after it.
 */
export function id(at?: Date | number): string;

/** Hashes of passwords that are slow on purpose: Argon2id. A call counts as some tens of milliseconds of CPU time. */
export const passwords: {
  /** What to store instead of a password of up to 4,096 bytes, with a new salt each time. */
  hash(password: string): string;
  /** Whether this is the password of a hash; `invalid` for what is no hash. */
  verify(password: string, hash: string): boolean;
};

/**
 * Sends a request to an origin under `network.outbound` in the policy, which ends the turn, and gives the whole answer. Redirects are
 * followed only with the option `redirect: 'follow'`. Each hop may take `timeout` milliseconds, by default 30,000 unless the options
 * or the Request have a `signal`. Errors are `denied`, `invalid` and `unavailable`, or the reason of `signal`. To stream a body, use the global `fetch`.
 */
export function fetch(url: string | URL | Request, init?: RequestInit & { timeout?: number }): Promise<Response>;
