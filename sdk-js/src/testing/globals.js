// Changes global functions for the module's handlers only. The test and its runner keep their own.

import { currentCall } from '../parity.js';

/** @import { Call } from './scheduler.js' */

/** @type {WeakSet<Function>} */
const proxies = new WeakSet();

/**
 * Sends a handler's calls of `owner[name]` to `replacement`. The property stays a plain value, so a test can mock it.
 * Calling this again wraps such a mock.
 * @param {any} owner
 * @param {string} name
 * @param {(call: Call, original: (...args: any[]) => any, ...args: any[]) => unknown} replacement
 */
export function intercept(owner, name, replacement) {
  if (typeof owner[name] !== 'function' || proxies.has(owner[name])) return;
  owner[name] = new Proxy(owner[name], {
    apply(original, receiver, args) {
      const call = currentCall();
      return call ? replacement(call, (...given) => original.apply(receiver, given), ...args) : original.apply(receiver, args);
    },
  });
  proxies.add(owner[name]);
}
