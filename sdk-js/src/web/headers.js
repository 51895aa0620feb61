// `Headers` of the Fetch standard. As on Node.js, no name is forbidden.

/** @typedef {Map<string, string[]>} Lines The values of each header, by its name in lower case. */
/** @typedef {Headers | Iterable<Iterable<string>> | Record<string, string>} HeadersInit */

export const LINES = Symbol('lines');

export const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;

/** A value that needs neither trimming nor further checks. */
const PLAIN = /^[!-~][ -~]*$/;

/** @type {(value: string) => boolean} */
export const isPlain = (value) => PLAIN.test(value) && value[value.length - 1] !== ' ';

/** Names that most requests or responses use, by their usual spellings. A look-up is faster than a check. */
const COMMON = new Map(
  ['Accept', 'Authorization', 'Cache-Control', 'Content-Length', 'Content-Type', 'Cookie', 'Location', 'Origin', 'Set-Cookie', 'Vary']
    .flatMap((name) => [name, name.toLowerCase()])
    .map((name) => [name, name.toLowerCase()]),
);

/** @param {string} name */
function checkedName(name) {
  const common = COMMON.get(name);
  if (common) return common;
  const text = `${name}`;
  if (!TOKEN.test(text)) throw new TypeError(`${JSON.stringify(text)} is an invalid header name`);
  return text.toLowerCase();
}

/**
 * @param {string} name
 * @param {string} value
 */
function checkedValue(name, value) {
  const text = `${value}`;
  if (isPlain(text)) return text;
  let [start, end] = [0, text.length];
  while (start < end && ' \t\r\n'.includes(text[start])) start++;
  while (start < end && ' \t\r\n'.includes(text[end - 1])) end--;
  const trimmed = text.slice(start, end);
  if (/[\r\n\u0100-\uffff]/.test(trimmed) || trimmed.includes('\0')) {
    throw new TypeError(`the header ${name} has a line break, a NUL or a character above U+00FF in its value`);
  }
  return trimmed;
}

/**
 * Appends a line whose name and value are already checked.
 * @param {Headers} headers
 * @param {string} name
 * @param {string} value
 */
export function appendLine(headers, name, value) {
  const values = headers[LINES].get(name);
  if (values) values.push(value);
  else headers[LINES].set(name, [value]);
}

/** @type {(name: string, values: string[]) => string} */
const combined = (name, values) => values.join(name === 'cookie' ? '; ' : ', ');

export class Headers {
  /** @type {Lines} */
  [LINES] = new Map();

  /** @param {HeadersInit} [init] */
  constructor(init) {
    if (init === undefined) return;
    if (typeof init !== 'object' || init === null) throw new TypeError('headers must be an object or a list of pairs');
    if (!(Symbol.iterator in init)) {
      const names = Object.keys(init);
      for (let i = 0; i < names.length; i++) appendLine(this, checkedName(names[i]), checkedValue(names[i], init[names[i]]));
    } else if (init.constructor === Headers) {
      init[LINES].forEach((values, name) => this[LINES].set(name, values.slice()));
    } else {
      for (const entry of init) {
        const pair = typeof entry === 'string' ? [] : [...entry];
        if (pair.length !== 2) throw new TypeError('each header must be a pair of a name and a value');
        appendLine(this, checkedName(pair[0]), checkedValue(pair[0], pair[1]));
      }
    }
  }

  /** @type {(name: string, value: string) => void} */
  append(name, value) {
    appendLine(this, checkedName(name), checkedValue(name, value));
  }

  /** @type {(name: string, value: string) => void} */
  set(name, value) {
    this[LINES].set(checkedName(name), [checkedValue(name, value)]);
  }

  /** @param {string} name */
  delete(name) {
    this[LINES].delete(checkedName(name));
  }

  /** @param {string} name */
  has(name) {
    return this[LINES].has(checkedName(name));
  }

  /** @param {string} name */
  get(name) {
    const key = checkedName(name);
    const values = this[LINES].get(key);
    return values ? combined(key, values) : null;
  }

  getSetCookie() {
    return this[LINES].get('set-cookie')?.slice() ?? [];
  }

  /** @returns {Generator<[string, string]>} */
  *entries() {
    for (const name of [...this[LINES].keys()].sort()) {
      const values = this[LINES].get(name);
      if (name === 'set-cookie') for (const value of this.getSetCookie()) yield [name, value];
      else if (values) yield [name, combined(name, values)];
    }
  }

  *keys() {
    for (const [name] of this.entries()) yield name;
  }

  *values() {
    for (const [, value] of this.entries()) yield value;
  }

  /**
   * @param {(value: string, name: string, headers: Headers) => void} callback
   * @param {unknown} [receiver]
   */
  forEach(callback, receiver) {
    for (const [name, value] of this.entries()) callback.call(receiver, value, name, this);
  }

  [Symbol.iterator]() {
    return this.entries();
  }
}
