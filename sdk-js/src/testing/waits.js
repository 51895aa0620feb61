// Tells the scheduler what a handler waits for: timers, fetches and bodies.

import { LONG_TIMER, call as hostCall, reportTimer } from '../errors.js';
import { outsideGuest } from '../parity.js';
import { intercept } from './globals.js';
import { NodeState, requestHere } from './node-state.js';
import { runQueue, timers } from './scheduler.js';

/** @import { Call, Timer } from './scheduler.js' */
/** @typedef {(...args: any[]) => any} Original */

/** @param {Timer} timer */
function remove(timer) {
  if (timers.delete(timer)) timer.call.count('waits', -1);
}

/**
 * Starts a timer of Node.js, whose callback then waits for its place in the scheduler's queue.
 * @param {Call} call
 * @param {(expire: () => void) => unknown} start
 * @param {() => void} callback
 * @param {{ delay: number, period?: number, origin?: Error }} options
 */
function startTimer(call, start, callback, { delay, period, origin }) {
  function run() {
    if (!timers.has(timer)) return;
    if (period === undefined) remove(timer);
    else Object.assign(timer, { due: timer.due + period, hasExpired: false });
    try {
      callback();
    } catch (error) {
      call.fail(error);
    }
  }
  function expire() {
    timer.hasExpired = true;
    if (timers.has(timer)) runQueue();
    else if (!call.hasFailed) callback();
  }
  /** @type {Timer} */
  const timer = { call, due: NodeState.elapsed + delay, hasExpired: false, run, handle: start(expire) };
  timers.add(timer);
  call.count('waits', 1);
  call.atEnd.push(() => {
    if (timers.delete(timer) && origin) reportTimer(origin);
  });
  return timer.handle;
}

/** @type {(repeats: boolean) => (call: Call, original: Original, callback: unknown, milliseconds: number, ...args: unknown[]) => unknown} */
const starter = (repeats) => (call, original, callback, milliseconds, ...args) => {
  if (!call.canWait || typeof callback !== 'function') return original(callback, milliseconds, ...args);
  // Every timer must move the scheduler's clock, or a polling loop would keep later timers from firing.
  const delay = Math.max(milliseconds | 0, 1);
  const options = repeats ? { delay, period: delay } : { delay, origin: delay < LONG_TIMER ? new Error() : undefined };
  return startTimer(call, (expire) => original(expire, delay), () => callback(...args), options);
};

/** @type {(call: Call, original: Original, handle: unknown) => void} */
function clear(_call, original, handle) {
  for (const timer of timers) if (timer.handle === handle || (typeof handle === 'number' && Number(timer.handle) === handle)) remove(timer);
  original(handle);
}

/** @type {(call: Call, original: Original, milliseconds: number) => AbortSignal} */
function timeoutSignal(call, original, milliseconds) {
  if (!call.canWait || !(milliseconds >= 0)) return original(milliseconds);
  const controller = new AbortController();
  const abort = () => controller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'));
  const delay = Math.min(milliseconds, 2 ** 31 - 1) | 0;
  /** @type {any} */
  const handle = startTimer(call, (expire) => outsideGuest(() => setTimeout(expire, delay)), abort, { delay });
  call.atEnd.push(() => handle.unref?.());
  return controller.signal;
}

/**
 * A body whose reader waits for each chunk.
 * @param {Call} call
 * @param {ReadableStream} body
 */
export function remoteBody(call, body) {
  const reader = body.getReader();
  return new ReadableStream(
    {
      async pull(controller) {
        const { done, value } = await call.wait(() => reader.read());
        if (done) controller.close();
        else controller.enqueue(value);
      },
      cancel: (reason) => outsideGuest(() => reader.cancel(reason)),
    },
    { highWaterMark: 0 },
  );
}

/** Commits the turn before an outbound request, and checks its grant. @param {string} target */
export function beforeFetch(target) {
  hostCall(requestHere, 'wait', { reason: 'fetch', url: URL.canParse(target) ? new URL(target).origin : undefined });
}

/** @type {(call: Call, original: Original, ...args: any[]) => Promise<unknown>} */
async function fetchAndWait(call, original, ...args) {
  const target = String(args[0]?.url ?? args[0]);
  if (!call.canWait || target.startsWith('data:')) return outsideGuest(() => original(...args));
  beforeFetch(target);
  const response = await call.wait(() => original(...args));
  if (!(response instanceof Response && response.body) || response.body.locked) return response;
  const { url, redirected, type } = response;
  const fields = { url: { value: url }, redirected: { value: redirected }, type: { value: type } };
  return Object.defineProperties(new Response(remoteBody(call, response.body), response), fields);
}

/**
 * Node.js computes on other threads, and a real node within the turn.
 * @type {(call: Call, original: Original, ...args: unknown[]) => Promise<unknown>}
 */
async function compute(call, original, ...args) {
  call.count('busy', 1);
  try {
    return await original(...args);
  } finally {
    call.count('busy', -1);
  }
}

const subtle = Object.getPrototypeOf(crypto.subtle);
for (const name of Object.getOwnPropertyNames(subtle)) if (name !== 'constructor') intercept(subtle, name, compute);

/** Call this before each handler, because the test may have mocked these functions since the last one. */
export function interceptWaits() {
  intercept(globalThis, 'setTimeout', starter(false));
  intercept(globalThis, 'setInterval', starter(true));
  intercept(globalThis, 'clearTimeout', clear);
  intercept(globalThis, 'clearInterval', clear);
  intercept(globalThis, 'fetch', fetchAndWait);
  intercept(AbortSignal, 'timeout', timeoutSignal);
}
