// Tells a module's code from the test that calls it, so that tests can withhold from the module what a real node lacks.

import { AsyncLocalStorage } from 'node:async_hooks';

/** @type {AsyncLocalStorage<boolean>} */
const guest = new AsyncLocalStorage();

/** Whether the caller runs in a handler of a test node. */
export const inGuest = () => guest.getStore() === true;

/**
 * Runs a handler of a test node.
 * @template T
 * @param {() => T} handler
 */
export const asGuest = (handler) => guest.run(true, handler);
