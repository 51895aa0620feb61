// Offers `AsyncLocalStorage` as a global, and carries its context into callbacks. Bundled only if the module uses Better Auth.

import { define } from '../web/idl.js';
import { AsyncLocalStorage, bindToContext, resumeInContext } from './storage.js';

// awaits.js names the second one.
define(globalThis, { AsyncLocalStorage, __numaxAwait: resumeInContext });

// `catch`, `finally`, `Promise.all` and `queueMicrotask` all call this method.
const nativeThen = Promise.prototype.then;
define(Promise.prototype, {
  /** @this {Promise<unknown>} @param {unknown} onFulfilled @param {unknown} onRejected */
  // oxlint-disable-next-line unicorn/no-thenable
  then(onFulfilled, onRejected) {
    return nativeThen.call(this, bindToContext(onFulfilled), bindToContext(onRejected));
  },
});

for (const name of ['setTimeout', 'setInterval']) {
  const start = Reflect.get(globalThis, name);
  /** @type {(callback: unknown, ...rest: unknown[]) => number} */
  const startInContext = (callback, ...rest) => start(bindToContext(callback), ...rest);
  define(globalThis, { [name]: startInContext });
}
