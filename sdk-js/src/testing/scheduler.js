// Runs the calls of test nodes turn by turn. docs/guides/sdks.md explains how one thread shows the races of several.
//
// One turn runs at a time. A turn ends when its call returns, or when no promise job is left and the call waits for a timer or a
// server. The timers and fetches of waits.js continue a call only through this file's queue.

import { setImmediate } from 'node:timers/promises';
import { headline, report } from '../errors.js';
import { asGuest, outsideGuest } from '../parity.js';
import { Stopped, request } from './client.js';
import { NodeState } from './node-state.js';

/** @typedef {'test' | 'handler' | 'interleaved request' | 'job'} Kind `test` is the test's own code, which runs as one turn. */
/** @typedef {{ value: unknown, isError?: boolean }} Outcome */
/** @typedef {{ call: Call, run: () => void }} Task */
/**
 * @typedef {object} Timer
 * @property {Call} call
 * @property {number} due on the clock `NodeState.elapsed`
 * @property {boolean} hasExpired whether its delay has really passed
 * @property {() => void} run
 * @property {unknown} handle what `setTimeout` has returned
 */

/** Resolves when the promise jobs have run. A test may mock the timers later. */
export const nextTask = setImmediate;

/** @type {Task[]} */
const queue = [];

/** The pending timers of the calls that have not ended. @type {Set<Timer>} */
export const timers = new Set();

/** The interleaved requests whose last turn the test host has not committed yet. @type {Set<Call>} */
const postponed = new Set();

let isRunning = false;

/** One call of a module's export, with its session in the test host. */
export class Call {
  /** Timers and fetches that will continue the call. */
  waits = 0;
  /** Operations under way that take no time on a real node. The turn stays open for them. */
  busy = 0;
  /** Fetches that must complete before the call ends. */
  unfinished = 0;
  isOver = false;
  /** Functions that run when the call has ended. @type {(() => void)[]} */
  atEnd = [];
  /** @type {Outcome | undefined} */
  #outcome;
  /** Set while a turn is open. @type {((value?: unknown) => void) | undefined} */
  #onChange;

  /**
   * @param {NodeState} node
   * @param {number} session
   * @param {Kind} kind
   */
  constructor(node, session, kind) {
    this.node = node;
    this.session = session;
    this.kind = kind;
  }

  /** Whether timers and fetches end this call's turns. */
  get canWait() {
    return !this.isOver && this.kind !== 'test';
  }

  get hasFailed() {
    return this.#outcome?.isError === true;
  }

  /**
   * Runs the call to its end. An exception rolls back its last turn.
   * @param {() => unknown} handler
   * @returns {Promise<any>}
   */
  run(handler) {
    const start = async () => handler();
    return new Promise((resolve, reject) => {
      this.atEnd.push(() => (this.hasFailed ? reject : resolve)(this.#outcome?.value));
      this.enqueue(() => start().then((value) => this.#settle({ value }), (value) => this.#settle({ value, isError: true })));
    });
  }

  /**
   * Sends a request in the call's session. If the node stops the guest, the call fails, also if the handler catches the error.
   * @type {(op: string, fields: object) => any}
   */
  request(op, fields) {
    try {
      return this.node.request(op, { session: this.session, ...fields });
    } catch (error) {
      if (error instanceof Stopped) this.fail(error);
      throw error;
    }
  }

  /** Continues the call in a new turn. @param {() => void} run */
  enqueue(run) {
    queue.push({ call: this, run });
    runQueue();
  }

  /**
   * Starts something outside the node, and continues the call with its result.
   * @template T
   * @param {() => T | Promise<T>} start
   * @returns {Promise<T>}
   */
  wait(start) {
    const started = outsideGuest(async () => start());
    if (!this.canWait) return started;
    this.count('waits', 1);
    return new Promise((resolve, reject) => {
      /** @type {(settle: (result: any) => void) => (result: unknown) => void} */
      const resume = (settle) => (result) =>
        this.enqueue(() => {
          this.count('waits', -1);
          settle(result);
        });
      started.then(resume(resolve), resume(reject));
    });
  }

  /**
   * @param {'waits' | 'busy' | 'unfinished'} what
   * @param {number} change
   */
  count(what, change) {
    this[what] += change;
    this.#onChange?.();
  }

  /** Fails the call as a real node does, whatever the handler returns. @param {unknown} error */
  fail(error) {
    if (this.hasFailed) return;
    report(error);
    this.#outcome = { value: error, isError: true };
  }

  /** @param {() => void} run */
  async takeTurn(run) {
    if (this.isOver) return asGuest(run, this);
    NodeState.last = this.node;
    this.#onChange = () => {};
    asGuest(run, this);
    for (await nextTask(); !this.#hasReturned() && (this.waits === 0 || this.busy > 0); await nextTask()) {
      await new Promise((resolve) => (this.#onChange = resolve));
    }
    this.#onChange = undefined;
    if (!this.#hasReturned()) this.#endTurn('wait', { reason: 'sleep' });
    this.isOver = this.#hasReturned();
    if (this.isOver) this.#endTurn('end', this.#ending());
    if (this.kind === 'interleaved request') postponed.add(this);
    else this.afterCommit();
  }

  /** Passes on the result if the call has ended. A test that has the result must see the call's writes. */
  afterCommit() {
    if (this.isOver) for (const callback of this.atEnd.splice(0)) callback();
  }

  /** @type {(op: 'wait' | 'end', fields: object) => void} */
  #endTurn(op, fields) {
    try {
      this.request(op, fields);
    } catch (error) {
      this.fail(error);
    }
  }

  /** The fields of the request `end`. */
  #ending() {
    const value = this.#outcome?.value;
    if (this.kind !== 'job') return { failed: this.hasFailed };
    return { outcome: this.hasFailed ? { tag: 'retry', val: headline(value).toWellFormed() } : value };
  }

  #hasReturned() {
    return this.#outcome !== undefined && this.busy === 0 && (this.unfinished === 0 || this.hasFailed);
  }

  /** @param {Outcome} outcome */
  #settle(outcome) {
    this.#outcome ??= outcome;
    if (this.#onChange) this.#onChange();
    else this.enqueue(() => {});
  }
}

/** Queues the earliest timers together. Their order does not depend on how fast the machine is. */
function fireTimers() {
  const due = [...timers].reduce((earliest, timer) => Math.min(earliest, timer.due), Infinity);
  const earliest = [...timers].filter((timer) => timer.due === due);
  if (earliest.length === 0 || earliest.some((timer) => !timer.hasExpired)) return;
  NodeState.elapsed = due;
  for (const timer of earliest) timer.call.enqueue(timer.run);
}

/** Commits the postponed turns, which have not seen each other's writes. */
function flush() {
  if (postponed.size === 0) return;
  const calls = [...postponed];
  postponed.clear();
  try {
    request('flush');
  } catch (error) {
    // The reply does not say whose commit has failed.
    for (const call of calls) call.fail(error);
  }
  for (const call of calls) call.afterCommit();
}

/** Runs turns until every call has ended or waits. */
export function runQueue() {
  if (isRunning) return;
  isRunning = true;
  void outsideGuest(async () => {
    for (;;) {
      // Turns of different interleaved requests that are ready together are committed together.
      const next = queue.at(0)?.call;
      if (next?.kind !== 'interleaved request' || postponed.has(next)) flush();
      if (queue.length === 0) fireTimers();
      const task = queue.shift();
      if (!task) break;
      await task.call.takeTurn(task.run);
    }
    isRunning = false;
  });
}
