// Completes the engine's AbortSignal. Its `any` never fires, its `abort` needs a reason, and its pipes refuse a signal.

import { define } from './idl.js';

const { pipeTo, pipeThrough } = ReadableStream.prototype;

/** @param {unknown} [reason] */
function abort(reason) {
  const controller = new AbortController();
  controller.abort(reason);
  return controller.signal;
}

/** @param {Iterable<AbortSignal>} given */
function any(given) {
  const signals = [...given];
  const controller = new AbortController();
  const check = () => {
    const first = signals.find((signal) => signal.aborted);
    if (!first) return;
    for (const signal of signals) signal.removeEventListener('abort', check);
    controller.abort(first.reason);
  };
  for (const signal of signals) signal.addEventListener('abort', check);
  check();
  return controller.signal;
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
  define(ReadableStream.prototype, { pipeTo: withSignal(pipeTo), pipeThrough: withSignal(pipeThrough) });
}
