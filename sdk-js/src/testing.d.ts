/**
 * Nodes for unit tests. They run in the numax program, which must be on the PATH or named by the variable NUMAX. The module runs in the
 * test's process, and its handlers have the grants of a policy. Values that a test names itself, such as `counter('a')`, are those of the
 * node that was made or called last.
 */

export interface Node {
  readonly id: string;
  /** The module's answer to a request. The whole of it has been made when this resolves. */
  fetch(path: string, init?: RequestInit): Promise<Response>;
  /** Calls every function that the clock calls, once. */
  tick(): Promise<void>;
  /**
   * Runs every job that is due, also those that the handlers enqueue, and resolves to the number of attempts. Jobs never run by
   * themselves. A handler's exception is logged and does not fail the test, so check `jobs()`.
   */
  runJobs(): Promise<number>;
  /**
   * Moves the clock forward by so many milliseconds, and stops it as `at` does. Each job, retry and occurrence of a schedule runs at
   * its own due time. Resolves to the number of attempts.
   */
  advance(milliseconds: number): Promise<number>;
  /** The waiting and failed jobs of all queues or of one, by due time. Occurrences are listed after `runJobs` or `advance`. */
  jobs(queue?: string): StoredJob[];
  /** Runs the module's command. */
  run(input?: { args?: string[]; stdin?: string | Uint8Array }): Promise<void>;
  shutdown(): Promise<void>;
  /** Does something there as one turn, which an exception takes back. */
  turn<T>(f: () => T | Promise<T>): Promise<T>;
  /** Denies these families, such as `'sets'`, or `'locks'`. */
  deny(...families: string[]): void;
  /**
   * Sets the node's clock. It decides which of concurrent writes is the later one, and handlers read it through `Date` and `id()`.
   * Expiring values, windows, the receipts of `turn.once` and the `ttl` of claims follow it.
   * From then on it stands still, except while handlers wait for timers. `performance.now()` follows it forward only.
   */
  at(time: Date | number): void;
  /** Links two nodes: they exchange what they have, and from now on everything at once. */
  sync(other: Node): Promise<void>;
  /** Cuts them off from each other. All nodes that were ever linked are voters, so a lock or a claim without their majority is `unavailable`. */
  cut(other: Node): Promise<void>;
}

export interface StoredJob {
  id: string;
  queue: string;
  key: string | undefined;
  payload: any;
  state: 'waiting' | 'failed';
  /** How many attempts have failed. */
  attempts: number;
  /** When it runs next, or when it failed, in milliseconds since 1970. */
  due: number;
  /** Why its last attempt failed. */
  error: string | undefined;
}

/** One queue, as under `[queues]` in a policy. A test node ignores `concurrency` and `timeout`. */
export interface QueueSettings extends Partial<Record<'timeout' | 'remember' | 'keep_failed' | 'schedule' | 'timezone', string>> {
  attempts?: number;
  concurrency?: number;
}

/** One table, as under `[tables]` in a policy. It has exactly one source, whose value is a key pattern. */
export interface Table extends Partial<Record<'maps' | 'fields' | 'sets' | 'registers' | 'counters' | 'pn-counters', string>> {
  columns?: Record<string, 'text' | 'integer' | 'real' | 'json' | 'blob'>;
  indexes?: string[][];
  each?: string[];
  search?: string[];
}

export interface Options {
  /** The module's settings. By default it sees `process.env`. */
  env?: Record<string, string | undefined>;
  /** The most bytes in a request's body, as `http.max_body`: 16 MiB by default. A longer body gets 413. */
  maxBody?: number;
  /**
   * Runs concurrent requests side by side, so that a missing lock shows. The node's other methods do not wait for
   * these requests. By default, each request waits for the one before.
   */
  interleave?: boolean;
  /** The policy whose `[tables]` and `[queues]` the node has, and whose grants bind its handlers. By default, that of the test's project. */
  policy?: string | URL;
  /** The tables, in place of a policy: `{ notes: { maps: 'note:*', columns: { title: 'text' } } }`. */
  tables?: Record<string, Table>;
  /** The queues, in place of a policy: `{ mail: { attempts: 3 } }`. Without both, every name is a queue with the default settings. */
  queues?: Record<string, QueueSettings>;
}

/** An empty node that runs this module: `import * as app from './main.js'`. An invalid policy or option is a `TypeError`. */
export function node(module: object, options?: Options): Node;
