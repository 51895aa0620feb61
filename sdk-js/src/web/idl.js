// Gives classes the shape of built-in ones, which libraries inspect.

/**
 * Adds or replaces properties as the engine defines its own: writable, and not enumerable.
 * @param {object} target
 * @param {Record<PropertyKey, unknown>} properties
 */
export function define(target, properties) {
  for (const key of Reflect.ownKeys(properties)) {
    Object.defineProperty(target, key, { value: properties[key], writable: true, configurable: true });
  }
}

/**
 * Makes classes global under these names. The bundler may have renamed them.
 * @param {Record<string, Function>} classes
 */
export function expose(classes) {
  for (const [name, type] of Object.entries(classes)) {
    Object.defineProperty(type, 'name', { value: name });
    Object.defineProperty(type.prototype, Symbol.toStringTag, { value: name, configurable: true });
  }
  define(globalThis, classes);
}
