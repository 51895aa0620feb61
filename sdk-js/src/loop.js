// The event loop: waits for timers and for the host's streams at once.
//
// The engine's own loop cannot wait for resources that JavaScript holds. So this one runs as a task of the engine's loop, when no
// promise job is left, and blocks in the host's `poll`.

import { poll } from 'wasi:io/poll@0.2.12';
import { report } from './errors.js';
import { nativeBlobStream } from './web/streams.js';

/** @typedef {{ subscribe(): Disposable }} Source Something that can become ready. */

/** @type {Map<Source, () => void>} */
const waiting = new Map();

/** Work that the current call of the host waits for, even if its handler does not. @type {Set<Promise<unknown>>} */
export const unfinished = new Set();

/** Functions that release host resources when the current call ends. @type {Set<() => void>} */
export const cleanups = new Set();

const EMPTY = /* @__PURE__ */ new Blob();

let scheduled = false;

/** @type {(error: unknown) => void} */
let failCall;

function schedule() {
  if (scheduled || waiting.size === 0) return;
  scheduled = true;
  // Reading a Blob is the only task of the engine that needs no grant. A timer needs `time`.
  nativeBlobStream.call(EMPTY).getReader().read().then(step);
}

function step() {
  scheduled = false;
  if (waiting.size === 0) return;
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
  schedule();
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

function cleanUp() {
  if (cleanups.size > 0) for (const cleanup of cleanups) cleanup();
}

/** @returns {Promise<void> | void} */
function finish() {
  return unfinished.size > 0 ? Promise.allSettled(unfinished).then(finish) : cleanUp();
}

/**
 * Runs one call of the host. Promises are slow in this engine, so a synchronous handler needs none.
 * @param {() => Promise<unknown> | void} handler
 * @returns {Promise<void> | void}
 */
export function runCall(handler) {
  const running = handler()?.then(finish) ?? finish();
  if (!running) return undefined;
  return new Promise((resolve, reject) => {
    failCall = (error) => {
      cleanUp();
      reject(error);
    };
    running.then(resolve, failCall);
  });
}
