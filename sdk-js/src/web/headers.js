// `Headers` of the Fetch standard. As on Node.js, no name is forbidden.

import { Lines } from './lines.js';

/** @typedef {Headers | Iterable<Iterable<string>> | Record<string, string>} HeadersInit */

export const LINES = Symbol('lines');

export const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;

/** A value that needs neither trimming nor further checks. */
const PLAIN = /^[!-~][ -~]*$/;

/** @type {(value: string) => boolean} */
export const isPlain = (value) => PLAIN.test(value) && value[value.length - 1] !== ' ';

/** The values that most responses have. A search is faster than a regular expression. */
const COMMON_VALUES = ['application/json', 'text/plain; charset=UTF-8', 'text/html; charset=UTF-8', '*'];

/** Names that have passed the check, and their lower case. A look-up is faster than a check. */
const knownNames = new Map(
  ['Accept', 'Authorization', 'Cache-Control', 'Content-Length', 'Content-Type', 'Cookie', 'Location', 'Origin', 'Set-Cookie', 'Vary']
    .flatMap((name) => [name, name.toLowerCase()])
    .map((name) => [name, name.toLowerCase()]),
);

/** An app spells out a few dozen short names. A proxy also sees those of its clients, which must not fill the memory. */
const MAX_KNOWN_NAMES = 256;
const MAX_KNOWN_LENGTH = 64;

/** @param {string} name */
function checkedName(name) {
  const known = knownNames.get(name);
  if (known) return known;
  const text = `${name}`;
  if (!TOKEN.test(text)) throw new TypeError(`${JSON.stringify(text)} is an invalid header name`);
  const lower = text.toLowerCase();
  if (knownNames.size < MAX_KNOWN_NAMES && text.length <= MAX_KNOWN_LENGTH) knownNames.set(text, lower);
  return lower;
}

/**
 * The value to add to `lines`. Clears their `isPlain` if the value needs more than the quick check.
 * @param {Lines} lines
 * @param {string} name
 * @param {string} value
 */
function checkedValue(lines, name, value) {
  const text = `${value}`;
  if (COMMON_VALUES.includes(text) || isPlain(text)) return text;
  let [start, end] = [0, text.length];
  while (start < end && ' \t\r\n'.includes(text[start])) start++;
  while (start < end && ' \t\r\n'.includes(text[end - 1])) end--;
  const trimmed = text.slice(start, end);
  if (/[\r\n\u0100-\uffff]/.test(trimmed) || trimmed.includes('\0')) {
    throw new TypeError(`the header ${name} has a line break, a NUL or a character above U+00FF in its value`);
  }
  lines.isPlain = false;
  return trimmed;
}

/**
 * Appends a line that the host has checked. Its value can have any byte.
 * @param {Headers} headers
 * @param {string} name
 * @param {string} value
 */
export function appendLine(headers, name, value) {
  const lines = headers[LINES];
  lines.isPlain = false;
  lines.append(name, value);
}

/**
 * As the standard requires, it keeps only an index, and so sees changes that are made during the iteration.
 * @template T
 */
class HeadersIterator {
  /**
   * @param {Lines} lines
   * @param {(pair: [string, string]) => T} select
   */
  constructor(lines, select) {
    this.lines = lines;
    this.select = select;
    this.index = 0;
  }

  /** @returns {IteratorResult<T, undefined>} */
  next() {
    const pairs = this.lines.sorted();
    return this.index < pairs.length ? { value: this.select(pairs[this.index++]), done: false } : { value: undefined, done: true };
  }

  [Symbol.iterator]() {
    return this;
  }
}

// Inherits the helpers of iterators, such as `map`. Node.js 20 has no global `Iterator`.
Object.setPrototypeOf(HeadersIterator.prototype, Object.getPrototypeOf(Object.getPrototypeOf([].values())));

/** @type {(pair: [string, string]) => [string, string]} */
const copyPair = (pair) => [pair[0], pair[1]];

export class Headers {
  /** @param {HeadersInit} [init] */
  constructor(init) {
    if (init?.constructor === Headers) {
      const { names, values, isPlain } = /** @type {Headers} */ (init)[LINES];
      /** @type {Lines} */
      this[LINES] = new Lines(names.slice(), values.slice(), isPlain);
      return;
    }
    const lines = (this[LINES] = new Lines([], [], true));
    if (init === undefined) return;
    if (typeof init !== 'object' || init === null) throw new TypeError('headers must be an object or a list of pairs');
    if (!(Symbol.iterator in init)) {
      const names = Object.keys(init);
      for (let i = 0; i < names.length; i++) lines.append(checkedName(names[i]), checkedValue(lines, names[i], init[names[i]]));
    } else {
      for (const entry of init) {
        const pair = typeof entry === 'string' ? [] : [...entry];
        if (pair.length !== 2) throw new TypeError('each header must be a pair of a name and a value');
        lines.append(checkedName(pair[0]), checkedValue(lines, pair[0], pair[1]));
      }
    }
  }

  /** @type {(name: string, value: string) => void} */
  append(name, value) {
    const lines = this[LINES];
    lines.append(checkedName(name), checkedValue(lines, name, value));
  }

  /** @type {(name: string, value: string) => void} */
  set(name, value) {
    const lines = this[LINES];
    lines.set(checkedName(name), checkedValue(lines, name, value));
  }

  /** @param {string} name */
  delete(name) {
    this[LINES].delete(checkedName(name));
  }

  /** @param {string} name */
  has(name) {
    return this[LINES].names.includes(checkedName(name));
  }

  /** @param {string} name */
  get(name) {
    return this[LINES].get(checkedName(name));
  }

  getSetCookie() {
    return this[LINES].setCookies();
  }

  entries() {
    return new HeadersIterator(this[LINES], copyPair);
  }

  keys() {
    return new HeadersIterator(this[LINES], (pair) => pair[0]);
  }

  values() {
    return new HeadersIterator(this[LINES], (pair) => pair[1]);
  }

  /**
   * @param {(value: string, name: string, headers: Headers) => void} callback
   * @param {unknown} [receiver]
   */
  forEach(callback, receiver) {
    const lines = this[LINES];
    for (let i = 0, pair; (pair = lines.sorted()[i]); i++) callback.call(receiver, pair[1], pair[0], this);
  }

  [Symbol.iterator]() {
    return this.entries();
  }
}
