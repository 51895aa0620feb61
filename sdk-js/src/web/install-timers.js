// Timers on the SDK's event loop. Bundled only if the module uses timers or clocks.

import { now, subscribeInstant } from 'wasi:clocks/monotonic-clock@0.2.12';
import { LONG_TIMER } from '../errors.js';
import { isRunning } from '../values.js';
import { cleanups, unwatch, watch } from '../loop.js';
import { reportOldRejections, shortTimers } from '../uncaught.js';
import { define } from './idl.js';

/** @typedef {{ id: number, due: bigint, period?: bigint, run: () => void }} Timer Times are in nanoseconds. */

/** The earliest comes first. @type {Timer[]} */
const timers = [];

let lastId = 0;

const clock = { subscribe: () => subscribeInstant(timers[0].due) };

function rearm() {
  if (timers.length > 0) {
    watch(clock, fire);
    cleanups.add(dropAll);
  } else {
    unwatch(clock);
    cleanups.delete(dropAll);
  }
}

/** Timers end with the call that set them. In a reused instance, they would otherwise fire in the turn of another request. */
function dropAll() {
  timers.length = 0;
  rearm();
}

/** @param {Timer} timer */
function insert(timer) {
  timers.splice(timers.findLastIndex(({ due }) => due <= timer.due) + 1, 0, timer);
  rearm();
}

/** Runs one timer only, so that its promise jobs come before the next one. */
function fire() {
  const [timer] = timers.splice(0, 1);
  if (timer.period === undefined) rearm();
  else insert({ ...timer, due: now() + timer.period });
  shortTimers.delete(timer.id);
  reportOldRejections(timer.due);
  timer.run();
}

/** @type {(repeats: boolean) => (callback: Function, milliseconds?: number, ...args: unknown[]) => number} */
const starter = (repeats) => (callback, milliseconds = 0, ...args) => {
  if (!isRunning()) throw new Error('the top level runs while the module is built, and cannot start a timer. Use every(), or a function');
  if (typeof callback !== 'function') throw new TypeError('the callback of a timer must be a function');
  const delay = BigInt(Math.max(milliseconds | 0, 0)) * 1_000_000n;
  insert({ id: ++lastId, due: now() + delay, period: repeats ? delay : undefined, run: () => callback(...args) });
  if (!repeats && (milliseconds | 0) < LONG_TIMER) shortTimers.set(lastId, new Error());
  return lastId;
};

/** @param {unknown} id */
function clear(id) {
  const index = timers.findLastIndex((timer) => timer.id === Number(id));
  shortTimers.delete(Number(id));
  if (index >= 0) timers.splice(index, 1);
  rearm();
}

define(globalThis, { setTimeout: starter(false), setInterval: starter(true), clearTimeout: clear, clearInterval: clear });

define(AbortSignal, {
  /** @param {number} milliseconds */
  timeout(milliseconds) {
    if (!(milliseconds >= 0)) throw new TypeError(`a timeout must be a number of milliseconds, not ${milliseconds}`);
    const controller = new AbortController();
    const abort = () => controller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'));
    shortTimers.delete(Number(setTimeout(abort, Math.min(milliseconds, 2 ** 31 - 1))));
    return controller.signal;
  },
});

/** The engine takes it from the monotonic clock, which does not start in 1970. @type {number | undefined} */
let timeOrigin;
Object.defineProperty(performance, 'timeOrigin', { get: () => (timeOrigin ??= Date.now() - performance.now()) });
