export interface Options {
  /** Names the app's data in this browser. */
  name: string;
  /**
   * The id of the user who is signed in. Each user has separate rows and requests, and other users' clients stop and lose their rows.
   * Every URL gets the parameter `numax-user`. The handler must respond with 401 if the session belongs to somebody else.
   */
  user?: string;
  /** For how many milliseconds after its first attempt a request is repeated. The default is 24 hours. */
  remember?: number;
  /** Returns more headers for each attempt of a request. They are not stored. A WebSocket cannot have headers. */
  headers?: () => Record<string, string>;
  /** As for `fetch`. Use `include` to send cookies to another origin. */
  credentials?: RequestCredentials;
}

export interface Client {
  /** The feed at a URL. It is connected while it has a subscriber or a listener. One URL always gives the same object. */
  live<R extends object = Row>(url: string): Feed<R>;
  /**
   * Adds a request to the outbox, and shows `changes` until their feeds include the write. A string is sent as text,
   * and any other body as JSON. Resolves when the browser has stored the request, and rejects if it cannot.
   */
  send(method: string, url: string, body?: unknown, changes?: Change[]): Promise<Sent>;
  /**
   * Sends a request once, now, and never stores it. It does not wait for the outbox. A node that lacks the previous write
   * responds with 503, unless the method is GET. To sign in, use {@link request}, which follows no earlier write.
   */
  request(method: string, url: string, body?: unknown): Promise<Reply>;
  readonly outbox: Outbox;
  /** Continues after a 401, in all tabs. Call it when the same user has signed in again. `connect` does this too. */
  resume(): void;
  /** Stops this user's clients in all tabs, and deletes the stored rows. Waiting requests stay until the user returns. */
  signOut(): Promise<void>;
  /** Stops this client for good. Everything stays stored. */
  close(): void;
}

/** A Svelte store. In React, call `useSyncExternalStore(store.subscribe, store.get)`. */
export interface Store<T> {
  /** Calls `subscriber` now and after each change. Returns a function that ends the subscription. */
  subscribe(this: void, subscriber: (value: T) => void): () => void;
  get(this: void): T;
}

export type Row = Record<string, any>;
export type Bytes = { base64: string };
export type Key = string | number | Bytes;

/** Names a followed value, or one of its fields or elements. */
export interface ValueId {
  family: 'counters' | 'pn-counters' | 'registers' | 'maps' | 'sets' | 'lists' | 'docs';
  key: string;
  field?: string | Bytes;
}

export interface Value extends ValueId {
  value: any;
  position?: string;
}

export interface Snapshot<R = Row> {
  /** A feed that is `offline` reconnects by itself. One that is `closed` waits for `client.resume()`. */
  state: 'connecting' | 'live' | 'offline' | 'closed';
  /** Why the app has refused or closed the feed. `status` is an HTTP status, or the close code minus 4000. */
  error?: { status: number; reason: string };
  /** False until rows have come from a node or from the browser's store. */
  loaded: boolean;
  /** The feed is live, but confirmed writes of this client are overdue on its node. Their optimistic rows are shown for up to 10 minutes. */
  lagging: boolean;
  /** The result of the first query. */
  rows: R[];
  /** The result of each query, in the order of the handler's calls. */
  results: Row[][];
  /** The rows of all followed values. A list's rows are in the list's order, and others in the order of their fields. */
  values: Value[];
  /** The objects in `rows`, `results` and `values` that show a request which is still waiting. */
  waiting: ReadonlySet<object>;
}

/** Where a row goes. By default a new row goes last, and another keeps its place. For a list, a key is an element's id. */
export interface Place {
  first?: boolean;
  before?: Key;
  behind?: Key;
}

export interface Target {
  /** The index of the query. The default is 0. */
  query?: number;
  /** The column that identifies a row if the node has named none. The default is `id`. */
  key?: string;
}

export type Message = { topic: string; payload: string | Bytes; node: string; missed?: undefined } | { missed: true; topic?: undefined };

/** The methods that return a `Change` only describe it. Pass it to `client.send`. */
export interface Feed<R extends object = Row> extends Store<Snapshot<R>> {
  /** Receives published messages, and `{ missed: true }` after a gap. Returns a function that stops listening. */
  listen(listener: (message: Message) => void): () => void;
  /** Adds a row, or sets these columns of the row with the same key. */
  put(row: Partial<R> | Row, options?: Target & Place): Change;
  /** Like `put`, but adds no row. */
  update(row: Partial<R> | Row, options?: Target & Place): Change;
  remove(key: Key, options?: Target): Change;
  /** Adds or replaces a row of a followed value. The `value` of a set's element is `true`. */
  putValue(row: Value, place?: Place): Change;
  /** Like `putValue`, but adds no row. Leave out `value` to move an element of a list. */
  updateValue(row: ValueId & Partial<Value>, place?: Place): Change;
  removeValue(row: ValueId): Change;
}

/** An optimistic change. A feed's methods make it. */
export interface Change extends Target, Place {
  feed: string;
  action: 'put' | 'update' | 'remove';
  /** Whether `row` belongs to a followed value instead of a query. */
  isValue?: boolean;
  row?: Row;
  removed?: Key;
}

export interface Reply {
  /** Whether the app has responded with 2xx. */
  ok: boolean;
  /** 0 if there is no response of the app, so that the outcome is unknown. */
  status: number;
  /** The body. For the status 0, a sentence that a page can show. */
  text: string;
  /** The parsed body, if it is JSON. */
  json?: any;
}

export interface Sent {
  id: string;
  /** Resolves when the request is confirmed, rejected or discarded, whichever tab has sent it. It never rejects. */
  response: Promise<Reply>;
}

export interface QueuedRequest {
  /** Also the request's `Idempotency-Key`. */
  id: string;
  method: string;
  url: string;
  /** The text that is sent. */
  body?: string;
  /** The number of attempts that have failed. */
  attempts: number;
  /** The result of the last attempt. */
  reply?: Reply;
}

export interface OutboxSnapshot {
  /** In the order in which they are sent. */
  waiting: QueuedRequest[];
  /** Requests that the app has refused, or whose outcome is unknown. They stay until the page discards or retries them. */
  rejected: QueuedRequest[];
  /** Nothing is sent until the user has signed in again. */
  paused: boolean;
}

export interface Outbox extends Store<OutboxSnapshot> {
  /** Removes a waiting or rejected request. An earlier attempt may have had its effect. */
  discard(id: string): Promise<void>;
  /** Moves a rejected request to the end of the outbox. It keeps its id. */
  retry(id: string): Promise<void>;
}
