// The event loop: waits for timers and for the host's streams at once.
//
// The engine's own loop cannot wait for resources that JavaScript holds. So this one runs as a task of the engine's loop, when no
// promise job is left, and blocks in the host's `poll`.

import { poll } from 'wasi:io/poll@0.2.12';
import { report } from './errors.js';
import { reportLeftovers } from './uncaught.js';
import { nativeBlobStream } from './web/streams.js';

/** @typedef {{ subscribe(): Disposable }} Source Something that can become ready. */

/** @type {Map<Source, () => void>} */
const waiting = new Map();

/** Work that the current call of the host waits for, even if its handler does not. @type {Set<Promise<unknown>>} */
const unfinished = new Set();

/** Functions that drop timers and release host resources when the current call ends. @type {Set<() => void>} */
export const cleanups = new Set();

/** @type {(() => void)[]} */
const idle = [];

const EMPTY = /* @__PURE__ */ new Blob();

let scheduled = false;

/** @type {(error: unknown) => void} */
let failCall;

/** Whether a timer, a stream or a `fetch` is pending. */
export const hasPendingWork = () => waiting.size > 0 || unfinished.size > 0 || cleanups.size > 0;

/**
 * Makes the current call wait for `work`.
 * @template T
 * @param {Promise<T>} work
 */
export function finishInCall(work) {
  unfinished.add(work);
  return work.finally(() => unfinished.delete(work));
}

function schedule() {
  if (waiting.size > 0 || idle.length > 0) queueStep();
}

/** Every call needs a step, so the build also calls this. The first step is then part of the snapshot. */
export function queueStep() {
  if (scheduled) return;
  scheduled = true;
  // Reading a Blob is the only task of the engine that needs no grant. A timer needs `time`.
  nativeBlobStream.call(EMPTY).getReader().read().then(step);
}

function step() {
  scheduled = false;
  if (idle.length > 0) idle.shift()?.();
  else if (waiting.size > 0) wait();
  schedule();
}

function wait() {
  const sources = [...waiting.keys()];
  // No pollable outlives the wait, because the host refuses to drop a resource that has one.
  const pollables = sources.map((source) => source.subscribe());
  const ready = poll(pollables);
  for (const pollable of pollables) pollable[Symbol.dispose]();
  try {
    for (const index of ready) wake(sources[index]);
  } catch (error) {
    report(error);
    failCall(error);
  }
}

/**
 * Calls `callback` once, when `source` is ready. An exception from it fails the current call.
 * @param {Source} source
 * @param {() => void} callback
 */
export function watch(source, callback) {
  waiting.set(source, callback);
  schedule();
}

/** @param {Source} source */
export const unwatch = (source) => waiting.delete(source);

/** @type {(source: Source) => Promise<void>} */
export const ready = (source) => new Promise((resolve) => watch(source, resolve));

/**
 * Ends the wait for `source` now. Call this before dropping it.
 * @param {Source} source
 */
export function wake(source) {
  const callback = waiting.get(source);
  if (!callback) return;
  waiting.delete(source);
  callback();
}

/**
 * Calls `callback` when no promise job is left, before the loop waits again.
 * @param {() => void} callback
 */
function whenIdle(callback) {
  idle.push(callback);
  schedule();
}

/**
 * Runs one call of the host. The call ends when no promise job is left, because only then are its unhandled rejections known.
 * @param {() => Promise<unknown> | void} handler
 * @returns {Promise<void>}
 */
export function runCall(handler) {
  return new Promise((resolve, reject) => {
    /** @type {{ error: unknown } | undefined} */
    let failure;
    let isOver = false;
    const end = () => {
      if (isOver) return;
      if (!failure && unfinished.size > 0) {
        void Promise.allSettled(unfinished).then(finish);
      } else if (cleanups.size > 0) {
        for (const cleanup of cleanups) cleanup();
        cleanups.clear();
        finish();
      } else {
        isOver = true;
        reportLeftovers();
        if (failure) reject(failure.error);
        else resolve();
      }
    };
    const finish = () => whenIdle(end);
    failCall = (error) => {
      failure ??= { error };
      finish();
    };
    const running = handler();
    if (running) running.then(finish, failCall);
    else finish();
  });
}
