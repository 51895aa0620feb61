// Logs the errors that a handler does not catch, as a real node does. A test runner also gets them, and fails the test.
//
// Node.js reports a rejection as soon as the promise jobs have run, even if the handler awaits the promise later. A listener could
// not keep that from the test runner, so this file filters the events.

import { AsyncResource } from 'node:async_hooks';
import process from 'node:process';
import { report, reportRejection } from '../errors.js';
import { currentCall } from '../parity.js';
import { intercept } from './globals.js';

/** The rejections that wait for the end of their call. @type {Set<unknown>} */
const held = new Set();

export function logUncaughtErrors() {
  // Node.js loses the context of an exception from this callback.
  intercept(globalThis, 'queueMicrotask', (_call, original, callback) =>
    typeof callback === 'function' ? void Promise.resolve().then(() => callback()) : original(callback),
  );
  /** @type {(...args: any[]) => boolean} */
  const emit = process.emit.bind(process);
  /** @type {(event: string | symbol, ...args: any[]) => any} */
  process.emit = (event, ...args) => {
    if (event === 'rejectionHandled' && held.delete(args[0])) return true;
    const call = currentCall();
    if (call && event === 'uncaughtException') {
      report(args[0]);
      emit(event, ...args);
      return true;
    }
    if (!call || event !== 'unhandledRejection') return emit(event, ...args);
    const [reason, promise] = args;
    const release = AsyncResource.bind(() => {
      if (!held.delete(promise)) return;
      reportRejection(reason);
      emit(event, ...args);
    });
    held.add(promise);
    if (call.isOver) release();
    else call.atEnd.push(release);
    return true;
  };
}
