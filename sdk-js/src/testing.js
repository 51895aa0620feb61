// Nodes for tests. They run in `numax test-host`, and the module runs in this process. The documentation is in testing.d.ts.

import { AsyncResource } from 'node:async_hooks';
import { Buffer } from 'node:buffer';
import { register } from 'node:module';
import './crypto/parity.js';
import './intl/parity.js';
import { runAttempt } from './jobs.js';
import * as change from './on/change.js';
import * as message from './on/message.js';
import * as peer from './on/peer.js';
import * as tick from './on/tick.js';
import { asGuest, hideMissingApis } from './parity.js';
import { installClock } from './testing/clock.js';
import { NodeState } from './testing/node-state.js';
import { checkedOptions } from './testing/options.js';
import { exchange, receive } from './testing/request.js';
import { Call, nextTask } from './testing/scheduler.js';
import { logUncaughtErrors } from './testing/uncaught.js';
import { interceptWaits } from './testing/waits.js';
import { value } from './values.js';

/** @import { Node, Options, StoredJob } from './testing.d.ts' */
/** @import { Received } from './testing/request.js' */

// `import page from './index.html'` as in a build, for `node --import @numax/sdk/test --test`.
const html = `import { readFile } from 'node:fs/promises';
export const load = async (url, context, next) => url.endsWith('.html')
  ? { format: 'module', shortCircuit: true, source: 'export default ' + JSON.stringify(await readFile(new URL(url), 'utf8')) }
  : next(url, context);`;
register(`data:text/javascript,${encodeURIComponent(html)}`);

hideMissingApis();
installClock();
interceptWaits();
logUncaughtErrors();

/** @type {Record<string, (event: any) => unknown>} */
const HANDLERS = {
  changes: ({ changes }) => change.handler.onChange(changes),
  message: message.handler.onMessage,
  peer: peer.handler.onPeer,
};

/** Calls are made one after another, whatever a test does not wait for. Only interleaved requests are not. @type {Promise<unknown>} */
let last = Promise.resolve();

/** @type {<T>(f: () => Promise<T>) => Promise<T>} */
function queued(f) {
  const done = last.then(AsyncResource.bind(f));
  last = done.catch(() => {});
  return done;
}

/** @type {(call: Call, f: () => unknown) => Promise<any>} */
function runCall(call, f) {
  interceptWaits();
  return call.run(f);
}

/** @implements {Node} */
class TestNode {
  #module;
  #options;
  #state;
  /** This node and those that it was ever linked with, directly or through others, by their numbers. @type {Map<number, TestNode>} */
  #cluster;
  /** The call of `init`, and the result of the registrations in it. @type {{ call: Call, registered: Promise<void> } | undefined} */
  #init;
  #hasStarted = false;
  /** Resolves when `init` has run, for interleaved requests. @type {Promise<void> | undefined} */
  #ready;

  /**
   * @param {any} module
   * @param {Options} options
   */
  constructor(module, options) {
    this.#module = module;
    this.#options = checkedOptions(options);
    this.#state = new NodeState(this.#options.policy, this.#options.env);
    this.#cluster = new Map([[this.#state.number, this]]);
    this.id = this.#state.id;
    NodeState.last = this.#state;
  }

  /** @type {Node['fetch']} */
  fetch = (path, init) => (this.#options.interleave ? this.#interleaved(path, init) : queued(() => this.#sequential(path, init)));

  tick = () =>
    queued(async () => {
      for (const { f } of tick.noted) await this.#call('event', f);
    });

  /** @type {Node['jobs']} */
  jobs = (queue) => {
    /** @type {StoredJob[]} */
    const jobs = this.#request('jobs', { queue });
    return jobs.map((job) => ({ ...job, payload: value(job.payload)?.json() }));
  };

  runJobs = () => queued(() => this.#runJobs(undefined));

  /** @type {Node['advance']} */
  advance = (milliseconds) =>
    queued(async () => {
      if (!(Number.isFinite(milliseconds) && milliseconds >= 0)) throw new TypeError(`advance() needs milliseconds, not ${String(milliseconds)}`);
      const now = this.#state.now ?? Date.now();
      this.#state.setTime(now);
      return this.#runJobs(now + Math.round(milliseconds));
    });

  /** @type {Node['turn']} */
  turn = (f) => queued(() => this.#call('test', f));

  /** @type {Node['run']} */
  run = ({ args = [], stdin = '' } = {}) =>
    queued(() => {
      this.#state.input = { args, stdin: Buffer.from(stdin) };
      return this.#call('handler', () => this.#module.run());
    });

  shutdown = () => queued(() => this.#call('event', () => this.#module.shutdown?.()));

  /** @type {Node['at']} */
  at = (time) => {
    const milliseconds = time instanceof Date || typeof time === 'number' ? new Date(time).getTime() : NaN;
    if (!(milliseconds >= 0)) throw new TypeError(`at() needs a Date or milliseconds since 1970, not ${String(time)}`);
    this.#state.setTime(milliseconds);
  };

  /** @type {Node['deny']} */
  deny = (...grants) => {
    // A module that watches a denied family must still start.
    this.#register();
    this.#request('deny', { grants });
  };

  /** @type {Node['sync']} */
  sync = (other) => queued(() => this.#setLink('link', other));

  /** @type {Node['cut']} */
  cut = (other) => queued(() => this.#setLink('cut', other));

  /** @type {(op: string, fields?: object) => any} */
  #request(op, fields) {
    return this.#state.request(op, { node: this.#state.number, ...fields });
  }

  /** @param {'test' | 'handler' | 'init' | 'event'} kind */
  #begin(kind) {
    return new Call(this.#state, this.#request('begin', { kind }).session, kind === 'test' ? kind : 'handler');
  }

  /** Registers the timers, watchers and subscribers, once. */
  #register() {
    if (this.#init) return this.#init;
    const call = this.#begin('init');
    const registered = asGuest(async () => [tick, change, message].forEach(({ init }) => init()), call);
    registered.catch(() => {}); // `#start` throws the error.
    this.#init = { call, registered };
    return this.#init;
  }

  /** Runs `init` before the first call. Until then, a test can set the clock and write values. */
  async #start() {
    if (this.#hasStarted) return;
    this.#hasStarted = true;
    const { call, registered } = this.#register();
    if (this.#module.init) await runCall(call, () => registered.then(() => this.#module.init()));
    // Without a task of its own, so that a test with mock timers finds the first handler started.
    else await registered.finally(() => call.request('end', {}));
    await this.#deliver();
  }

  /**
   * Runs `f` in a new session, and then the handlers that hear of what it did.
   * @param {'test' | 'handler' | 'event'} kind
   * @param {() => unknown} f
   */
  async #call(kind, f) {
    await this.#start();
    const result = await runCall(this.#begin(kind), f);
    await this.#deliver();
    return result;
  }

  /** @type {Node['fetch']} */
  async #sequential(path, init) {
    await this.#start();
    const response = await this.#exchange(await receive(path, init));
    await this.#deliver();
    return response;
  }

  /** @type {Node['fetch']} */
  async #interleaved(path, init) {
    await (this.#ready ??= queued(() => this.#start()));
    await last;
    const received = await receive(path, init);
    // Requests that are sent together enter the scheduler's queue together.
    await nextTask();
    const response = await this.#exchange(received);
    await queued(() => this.#deliver());
    return response;
  }

  /** @param {Received} received */
  #exchange(received) {
    interceptWaits();
    return exchange(this.#state, this.#module.default, received, this.#options);
  }

  /** Runs attempts until no job is due before this time, and returns their number. @param {number | undefined} until */
  async #runJobs(until) {
    await this.#start();
    await this.#deliver();
    for (let attempts = 0; ; attempts++) {
      const { now, session, job } = this.#request('job', { until });
      if (this.#state.now !== undefined) this.#state.setTime(now);
      if (!job) return attempts;
      const attempt = runCall(new Call(this.#state, session, 'job'), () => runAttempt(job, (handler) => handler()));
      await attempt.catch(() => {}); // The error is logged, and stored with the job.
      await this.#deliver();
    }
  }

  /** @type {(op: 'link' | 'cut', other: Node) => Promise<void>} */
  async #setLink(op, other) {
    if (!(other instanceof TestNode)) throw new TypeError('sync() and cut() need another test node');
    await other.#start();
    await this.#start();
    this.#state.request(op, { nodes: [this.#state.number, other.#state.number] });
    for (const [number, node] of other.#cluster) {
      this.#cluster.set(number, node);
      node.#cluster = this.#cluster;
    }
    await this.#deliver();
  }

  /** Calls the handlers of all changes, messages and members that wait on the linked nodes. */
  async #deliver() {
    for (let due = this.#request('event'); due; due = this.#request('event')) {
      const { tag, val } = due.event;
      const node = this.#cluster.get(due.node) ?? this;
      await runCall(new Call(node.#state, due.session, 'handler'), () => HANDLERS[tag](val));
    }
    NodeState.last = this.#state;
  }
}

/** @type {typeof import('./testing.d.ts').node} */
export const node = (module, options = {}) => new TestNode(module, options);
