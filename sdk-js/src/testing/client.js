// The connection to `numax test-host`, which runs the nodes of tests. docs/design/test-host.md defines the protocol.
//
// Calls of the host are synchronous, and Node.js has no portable way to block on a child's pipe. So relay.js owns the child, and this
// thread waits for that one.

import { Buffer } from 'node:buffer';
import { env } from 'node:process';
import { MessageChannel, Worker, receiveMessageOnPort } from 'node:worker_threads';

/** @typedef {{ status: number, headers: [string, string][], body?: Uint8Array<ArrayBuffer> }} NodeResponse */

const ADVICE = 'put numax on the PATH, or set the variable NUMAX to its path';

/** Milliseconds that the worker thread may take to start. Replies have no limit. */
const START_TIMEOUT = 60_000;

/** The requests that fail only for a wrong argument. */
const SETUP = ['node', 'deny', 'clock', 'link', 'cut', 'jobs'];

/** These globals are slow to read in a handler, because parity.js hides them from the module. */
const { Atomics, SharedArrayBuffer } = globalThis;

/** The node has stopped the guest, and has rolled its turn back. */
export class Stopped extends Error {
  /** @param {{ reason: string, response: NodeResponse }} stop */
  constructor({ reason, response }) {
    super(reason);
    this.response = response;
  }
}

/** @type {(x: any) => unknown} */
function encode(x) {
  if (typeof x === 'bigint') return { $int: String(x) };
  if (typeof x === 'number') return Number.isSafeInteger(x) ? x : { $float: String(x) };
  if (typeof x !== 'object' || x === null) return x;
  if (ArrayBuffer.isView(x)) return { $bytes: Buffer.from(x.buffer, x.byteOffset, x.byteLength).toString('hex') };
  if (Array.isArray(x)) return x.map(encode);
  return Object.fromEntries(Object.entries(x).map(([name, field]) => [name, encode(field)]));
}

/** @type {(name: string) => string} */
const camelCase = (name) => name.replace(/-./g, (part) => part[1].toUpperCase());

/** A value as the bindings of a component have it. @type {(x: any) => any} */
function decode(x) {
  if (typeof x !== 'object' || x === null) return x ?? undefined;
  if (Array.isArray(x)) return x.map(decode);
  if ('$bytes' in x) return new Uint8Array(Buffer.from(x.$bytes, 'hex'));
  if ('$int' in x) return BigInt(x.$int);
  if ('$float' in x) return Number(x.$float.replace('inf', 'Infinity'));
  if ('$enum' in x) return x.$enum;
  return Object.fromEntries(Object.entries(x).map(([name, field]) => [camelCase(name), decode(field)]));
}

class Connection {
  #channel = new MessageChannel();
  /** How many messages the worker thread has posted. */
  #posted = new Int32Array(new SharedArrayBuffer(4));
  #received = 0;
  /** Why no further request can be sent. @type {string | undefined} */
  #failure;

  constructor() {
    const port = this.#channel.port2;
    const workerData = { program: env.NUMAX || 'numax', port, posted: this.#posted };
    new Worker(new URL('relay.js', import.meta.url), { workerData, transferList: [port], execArgv: [] }).unref();
    this.#receive(START_TIMEOUT);
  }

  /** @param {string} line */
  exchange(line) {
    if (this.#failure === undefined) {
      this.#channel.port1.postMessage(line);
      const reply = this.#receive(Infinity);
      if (reply !== undefined) return reply;
    }
    throw new Error(this.#failure);
  }

  /** @param {number} timeout */
  #receive(timeout) {
    while (Atomics.load(this.#posted, 0) === this.#received) {
      if (Atomics.wait(this.#posted, 0, this.#received, timeout) === 'timed-out') throw new Error('cannot start the worker thread of the test nodes');
    }
    this.#received += 1;
    /** @type {import('./relay.js').Message} */
    const { line, failure } = receiveMessageOnPort(this.#channel.port1)?.message ?? {};
    if (failure !== undefined) this.#failure = `${failure}; ${ADVICE}`;
    return line;
  }
}

/** One process serves all nodes of this thread. @type {Connection | undefined} */
let connection;

/**
 * Sends a request, and waits for its result. An error for the guest is thrown as the bindings of a component throw it.
 * @param {string} op
 * @param {object} [fields]
 * @returns {any}
 */
export function request(op, fields) {
  connection ??= new Connection();
  const { ok, error, stopped, failed } = decode(JSON.parse(connection.exchange(JSON.stringify(encode({ op, ...fields })))));
  if (error) throw { payload: error };
  if (stopped) throw new Stopped(stopped);
  if (failed) throw SETUP.includes(op) ? new TypeError(failed) : new Error(failed);
  return ok;
}
