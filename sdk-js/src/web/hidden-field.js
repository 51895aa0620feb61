// A replacement for `WeakMap`. The engine keeps the entries of one until its next full garbage collection, which makes them slow.

/**
 * @template T
 * @typedef {{ get(object: object): T | undefined, set(object: object, value: T): void }} HiddenField
 */

/** Lets a subclass add its private fields to any object. */
class Existing {
  /** @param {object} object */
  constructor(object) {
    return object;
  }
}

/**
 * A field that can be added to any object, and that only the caller can read.
 * @template T
 * @returns {HiddenField<T>}
 */
export function hiddenField() {
  return class Field extends Existing {
    /** @type {T | undefined} */
    #value;

    /** @param {object} object */
    static get(object) {
      return #value in object ? object.#value : undefined;
    }

    /** @type {(object: object, value: T) => void} */
    static set(object, value) {
      (#value in object ? object : new Field(object)).#value = value;
    }
  };
}
