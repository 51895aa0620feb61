// `AsyncLocalStorage` for the engine, which has none. Better Auth keeps each call's transaction in it.
//
// The context is one variable. Code that continues later must first restore the context in which it began to wait: install.js does
// that for callbacks, and the build passes the operand of every `await` through `resumeInContext`.

/** @typedef {Map<AsyncLocalStorage<any>, unknown> | undefined} Context The value of each storage. A context never changes. */

/** @type {Context} */
let current;

const nativeThen = Promise.prototype.then;

/**
 * The part of the class of Node.js that Better Auth uses.
 * @template T
 */
export class AsyncLocalStorage {
  getStore() {
    return /** @type {T | undefined} */ (current?.get(this));
  }

  /**
   * @template R
   * @param {T} store
   * @param {(...args: any[]) => R} callback
   * @param {unknown[]} args
   */
  run(store, callback, ...args) {
    const outer = current;
    current = new Map(outer).set(this, store);
    try {
      return callback(...args);
    } finally {
      current = outer;
    }
  }
}

/**
 * Makes the callback of a promise or a timer run in the present context. Other values stay as they are.
 *
 * Such a callback has no caller, so it leaves no context behind. Every call of the host ends with one, and the next call starts clean.
 * @type {(callback: any) => any}
 */
export function bindToContext(callback) {
  if (typeof callback !== 'function') return callback;
  const context = current;
  return (/** @type {unknown[]} */ ...args) => {
    current = context;
    try {
      return callback(...args);
    } finally {
      current = undefined;
    }
  };
}

/**
 * Returns a promise for `await` to wait on. A promise runs its reactions in order and with nothing in between, so the reaction
 * that restores the context comes just before the one that continues the function.
 * @param {unknown} operand
 */
export function resumeInContext(operand) {
  const context = current;
  const restore = () => void (current = context);
  const promise = Promise.resolve(operand);
  void nativeThen.call(promise, restore, restore);
  return promise;
}
