// Tells a module's code from the test that calls it, so that tests can withhold from the module what a real node lacks.

import { AsyncLocalStorage } from 'node:async_hooks';
import { argv } from 'node:process';
import { pathToFileURL } from 'node:url';

/** @import { Call } from './testing/scheduler.js' */

/** @type {AsyncLocalStorage<Call | undefined>} */
const guest = new AsyncLocalStorage();

/** The call of a test node that the caller runs in. */
export const currentCall = () => guest.getStore();

/** Whether the caller runs in a handler of a test node. */
export const inGuest = () => currentCall() !== undefined;

/**
 * Runs a handler of a test node.
 * @template T
 * @param {() => T} handler
 * @param {Call} call
 */
export const asGuest = (handler, call) => guest.run(call, handler);

/**
 * Runs code that is no part of the module, such as the HTTP client of Node.js.
 * @template T
 * @param {() => T} f
 */
export const outsideGuest = (f) => guest.run(undefined, f);

/** What Node.js has and a real node lacks. The README has the same list. @type {[object, string[]][]} */
const MISSING = [
  [globalThis, ['Buffer', 'process', 'global', 'setImmediate', 'clearImmediate', 'navigator']],
  [globalThis, ['WebSocket', 'EventSource', 'BroadcastChannel', 'MessageChannel', 'MessagePort', 'MessageEvent']],
  [globalThis, ['WebAssembly', 'SharedArrayBuffer', 'Atomics', 'URLPattern', 'Temporal', 'PerformanceObserver']],
  [performance, ['mark', 'measure', 'getEntries', 'getEntriesByName', 'getEntriesByType', 'clearMarks', 'clearMeasures']],
];

/** The SDK's folder, and the test file. */
const OTHER_CALLERS = [new URL('.', import.meta.url), ...argv.slice(1, 2).map((file) => pathToFileURL(file))].map((url) => url.pathname);

/**
 * Whether the module's own source has called `getter`. Node.js needs its globals, and packages load other files here than in a build.
 * @param {Function} getter
 */
function isModuleCaller(getter) {
  const trace = { stack: '' };
  Error.captureStackTrace(trace, getter);
  const caller = trace.stack.split('\n')[1] ?? '';
  return /[\\/]/.test(caller) && !/\bnode:|node_modules|\.test\.\w+:/.test(caller) && !OTHER_CALLERS.some((path) => caller.includes(path));
}

/** Makes the missing APIs undefined in the module's handlers. */
export function hideMissingApis() {
  for (const [owner, names] of MISSING) {
    for (const name of names.filter((name) => name in owner)) {
      let value = Reflect.get(owner, name);
      /** @returns {unknown} */
      const get = () => (inGuest() && isModuleCaller(get) ? undefined : value);
      Object.defineProperty(owner, name, { configurable: true, get, set: (given) => { value = given; } });
    }
  }
}
