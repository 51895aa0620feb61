// Logs the errors that no code of the module catches, and that the engine would drop.
//
// The engine keeps a Set of the rejected promises that have no handler, and offers no event for them. It iterates over that Set
// once, after the top level has run. This file takes over that iterator, which also yields all later entries. An iterator that
// reaches the end is closed for good, so each read first adds a marker to the Set and stops there.

import { report, reportRejection, reportTimer } from './errors.js';
import { define } from './web/idl.js';

/** The reason of a marker. */
const MARK = 'a marker of @numax/sdk, not an error';

/** The module may replace the global. */
const NativePromise = Promise;

const newMarker = () => NativePromise.reject(MARK);

/** Nanoseconds for which a rejection may stay without a handler in a call that goes on. */
const GRACE_PERIOD = 10_000_000_000n;

/** The engine's iterator. @type {Iterator<Promise<unknown>>} */
let rejected;

/** When the grace period began, and the marker of that time. @type {{ since: bigint, marker?: Promise<never> } | undefined} */
let period;

/** Where each pending timer was set, by its id, unless it is likely to be a timeout. @type {Map<number, Error>} */
export const shortTimers = new Map();

/** @param {unknown} reason */
const reportUnlessMarker = (reason) => reason === MARK || reportRejection(reason);

/**
 * Logs the rejections before `marker` in the next promise jobs. That handles them, so the engine forgets them.
 * @param {Promise<never>} marker
 */
function reportUpTo(marker) {
  for (let promise; promise !== marker; ) {
    promise = rejected.next().value;
    promise.catch(reportUnlessMarker);
  }
}

/** Logs what a call leaves behind. Call it when no promise job is left. */
export function reportLeftovers() {
  period = undefined;
  reportUpTo(newMarker());
  if (shortTimers.size === 0) return;
  for (const origin of shortTimers.values()) reportTimer(origin);
  shortTimers.clear();
}

/**
 * Logs the rejections that are older than the grace period, because a command or a stream may never end.
 * @param {bigint} now in nanoseconds
 */
export function reportOldRejections(now) {
  period ??= { since: now };
  if (now - period.since < GRACE_PERIOD) return;
  if (period.marker) reportUpTo(period.marker);
  period = { since: now, marker: newMarker() };
}

/** Takes over the engine's iterator. Call this after the module's top level, when stacks name its sources. */
export function trackRejections() {
  const prototype = Object.getPrototypeOf(new Set().values());
  // The engine iterates only if the Set has an entry.
  const first = newMarker();
  /** @this {Iterator<Promise<unknown>>} */
  function intercept() {
    // A stack has only the module's frames, so it is empty when the engine calls.
    if (new Error().stack) return this;
    delete prototype[Symbol.iterator];
    rejected = this; // oxlint-disable-line typescript/no-this-alias
    const last = newMarker();
    const ofTopLevel = [];
    for (let promise; (promise = rejected.next().value) !== last; ) if (promise !== first) ofTopLevel.push(promise);
    for (const marker of [first, last]) marker.catch(reportUnlessMarker);
    // The engine prints these in the build's output.
    return ofTopLevel.values();
  }
  define(prototype, { [Symbol.iterator]: intercept });
}

/** The engine logs a listener's exception without its stack. */
function guardListeners() {
  /** @type {WeakMap<object, (event: Event) => void>} */
  const guards = new WeakMap();
  /** @param {any} listener */
  function guarded(listener) {
    if (Object(listener) !== listener) return listener;
    /** @type {(this: unknown, event: Event) => void} */
    function guard(event) {
      try {
        if (typeof listener === 'function') listener.call(this, event);
        else listener.handleEvent(event);
      } catch (error) {
        report(error);
      }
    }
    return guards.get(listener) ?? guards.set(listener, guard).get(listener);
  }
  for (const owner of [EventTarget.prototype, globalThis]) {
    for (const name of ['addEventListener', 'removeEventListener']) {
      const native = Reflect.get(owner, name);
      /** @type {(this: unknown, type: string, listener: unknown, options: unknown) => void} */
      const method = function (type, listener, options) {
        native.call(this, type, guarded(listener), options);
      };
      define(owner, { [name]: method });
    }
  }
}

/** An exception in the callback becomes an unhandled rejection. @param {() => void} callback */
function queueMicrotask(callback) {
  if (typeof callback !== 'function') throw new TypeError('the callback of queueMicrotask must be a function');
  void NativePromise.resolve().then(() => callback());
}

/** Call this before the module's top level. */
export function guardCallbacks() {
  guardListeners();
  define(globalThis, { queueMicrotask });
}
