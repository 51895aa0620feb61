/**
 * Nodes in memory, for tests. They have the limits and errors of real ones, and no policy but what a test denies. Values that a
 * test names itself, such as `counter('a')`, are those of the node that was made or called last.
 */

export interface Node {
  readonly id: string;
  /** The module's answer to a request. The whole of it has been made when this resolves. */
  fetch(path: string, init?: RequestInit): Promise<Response>;
  /** Calls every function that the clock calls, once. */
  tick(): Promise<void>;
  /** Runs the module's command. */
  run(): Promise<void>;
  shutdown(): Promise<void>;
  /** Does something there as one turn, which an exception takes back. */
  turn<T>(f: () => T | Promise<T>): Promise<T>;
  /** Denies these families: `'sets'`. */
  deny(...families: string[]): void;
  /** Sets the node's clock, which decides which of concurrent writes is the later one. */
  at(time: Date | number): void;
  /** Links two nodes: they exchange what they have, and from now on everything at once. */
  sync(other: Node): Promise<void>;
  /** Cuts them off from each other. */
  cut(other: Node): Promise<void>;
}

/** An empty node that runs this module: `import * as app from './main.js'`. */
export function node(module: object): Node;
