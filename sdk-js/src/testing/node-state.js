// What the test's process knows of a test node: its number in the test host, its clock and its module's inputs.

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { currentCall } from '../parity.js';
import { request } from './client.js';

/** @typedef {{ file?: string, near?: string[], tables?: string, queues?: string }} PolicySource */

/** The numbers of the nodes that the garbage collector has found. @type {number[]} */
const unused = [];

/** @type {FinalizationRegistry<number>} */
const finalizer = new FinalizationRegistry((number) => unused.push(number));

/** Bounds the unused nodes. Each has threads in the host, and too little memory here to start the collector. */
const NODES_PER_COLLECTION = 32;

let created = 0;

/** Drops the nodes that the garbage collector has found, and runs it regularly. It reports its finds in a later task. */
function dropUnused() {
  if (unused.length > 0) request('drop', { nodes: unused.splice(0) });
  if (++created % NODES_PER_COLLECTION !== 0) return;
  // Only a new context gets the function.
  setFlagsFromString('--expose-gc');
  runInNewContext('gc()');
}

export class NodeState {
  /** Milliseconds for which handlers have waited for timers. */
  static elapsed = 0;
  /** The node that was made or called last. @type {NodeState | undefined} */
  static last;

  /** The node that the SDK's calls go to. A test that has made none gets one that grants everything. */
  static get here() {
    return currentCall()?.node ?? (NodeState.last ??= new NodeState({}));
  }

  /** What the last `run` was given. @type {{ args: string[], stdin: Uint8Array }} */
  input = { args: [], stdin: new Uint8Array() };
  lastId = { time: 0, count: 0 };
  /** Milliseconds by which the test has moved the clock forward. */
  skipped = 0;
  /** @type {number | undefined} */
  #clockOffset;
  /** The time that the test host was last told. @type {number | undefined} */
  #sentTime;

  /**
   * @param {PolicySource} policy
   * @param {Record<string, string>} [env] the module's settings, unless they are those of the process
   */
  constructor(policy, env) {
    dropUnused();
    const { node, id } = request('node', { policy });
    finalizer.register(this, node);
    /** It also names the session of the test's own calls. @type {number} */
    this.number = node;
    /** @type {string} */
    this.id = id;
    this.env = env;
  }

  /** The time, if the test has set it. */
  get now() {
    return this.#clockOffset === undefined ? undefined : this.#clockOffset + NodeState.elapsed;
  }

  /** Stops the clock at this time. @param {number} time */
  setTime(time) {
    this.#sendTime(time);
    const step = time - (this.now ?? Date.now());
    if (step < 0) this.lastId = { time: 0, count: 0 };
    else this.skipped += step;
    this.#clockOffset = time - NodeState.elapsed;
  }

  /** Sends a request about this node or one of its sessions. @type {(op: string, fields: object) => any} */
  request(op, fields) {
    this.#sendTime(this.now);
    return request(op, fields);
  }

  /** @param {number | undefined} now */
  #sendTime(now) {
    if (now !== this.#sentTime) request('clock', { node: this.number, now });
    this.#sentTime = now;
  }
}

/**
 * Sends a request in the caller's session.
 * @type {(op: string, fields: object) => any}
 */
export function requestHere(op, fields) {
  const call = currentCall();
  if (call && !call.isOver) return call.request(op, fields);
  const node = NodeState.here;
  return node.request(op, { session: node.number, ...fields });
}
