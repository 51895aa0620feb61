// Completes the engine's AbortSignal. Its `any` and `throwIfAborted` do nothing, its `abort` needs a reason, and pipes refuse a signal.

import { define } from './idl.js';

const { pipeTo, pipeThrough } = ReadableStream.prototype;
const nativeAbort = AbortController.prototype.abort;

/** The controllers that `any` has made for each signal. @type {WeakMap<AbortSignal, Set<AbortController>>} */
const followers = new WeakMap();

/** @param {unknown} [reason] */
function abort(reason) {
  const controller = new AbortController();
  controller.abort(reason);
  return controller.signal;
}

/** @param {Iterable<AbortSignal>} given */
function any(given) {
  const signals = [...given];
  const first = signals.find((signal) => signal.aborted);
  if (first) return abort(first.reason);
  const controller = new AbortController();
  for (const signal of signals) followers.set(signal, (followers.get(signal) ?? new Set()).add(controller));
  controller.signal.addEventListener('abort', () => signals.forEach((signal) => followers.get(signal)?.delete(controller)));
  return controller.signal;
}

/** @type {(this: AbortController, reason?: unknown) => void} */
function abortWithFollowers(reason = new DOMException('This operation was aborted', 'AbortError')) {
  nativeAbort.call(this, reason);
  followers.get(this.signal)?.forEach((follower) => follower.abort(this.signal.reason));
}

/** @this {AbortSignal} */
function throwIfAborted() {
  if (this.aborted) throw this.reason;
}

/**
 * Pipes through a stream that fails when the signal fires.
 * @param {ReadableStream} source
 * @param {StreamPipeOptions} options
 * @returns {ReadableStream}
 */
function abortable(source, { signal, preventCancel }) {
  if (!signal) return source;
  const guard = new TransformStream({
    start(controller) {
      if (signal.aborted) controller.error(signal.reason);
      else signal.addEventListener('abort', () => controller.error(signal.reason));
    },
  });
  return pipeThrough.call(source, guard, { preventCancel });
}

/** @param {Function} pipe */
function withSignal(pipe) {
  /** @type {(this: ReadableStream, target: unknown, options?: StreamPipeOptions) => unknown} */
  return function (target, options) {
    return pipe.call(abortable(this, options ?? {}), target, { ...options, signal: undefined });
  };
}

export function installAbort() {
  define(AbortSignal, { abort, any });
  define(AbortSignal.prototype, { throwIfAborted });
  define(AbortController.prototype, { abort: abortWithFollowers });
  define(ReadableStream.prototype, { pipeTo: withSignal(pipeTo), pipeThrough: withSignal(pipeThrough) });
}
