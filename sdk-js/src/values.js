// Checks and conversions before a value crosses into the host. They are needed, not a courtesy: at the border the
// engine turns -1 into 2^64-1, 2^31 into 0 and half of a surrogate pair into U+FFFD without a word, and reports a wrong
// type in words of its own. A wrong type is a TypeError, as everywhere in JavaScript; a value out of range is what it is
// when the host finds it, a NumaxError, so a handler need not care who found it.

import { NumaxError } from './errors.js';

const U64_MAX = 2n ** 64n - 1n;
/** The engine hands larger ones on as other numbers, though the host's take 32 bits. Nothing that is counted so is as large. */
const U32_MAX = 2 ** 31 - 1;
const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

const invalid = (detail) => new NumaxError('invalid', detail);
const shown = (v) => (typeof v === 'string' ? JSON.stringify(v) : `${String(v)} (${v === null ? 'null' : typeof v})`);

/** An unsigned 64-bit number as the BigInt that the host takes, from a BigInt or a whole number. */
export function u64(value, what) {
  if (typeof value === 'number') {
    if (!Number.isInteger(value)) throw invalid(`${what} must be a whole number, not ${value}`);
    if (!Number.isSafeInteger(value) && value > 0) {
      throw invalid(`${what} is ${value}: above 2^53-1 a number is not exact; use a BigInt`);
    }
  } else if (typeof value !== 'bigint') {
    throw new TypeError(`${what} must be a number or a BigInt, not ${shown(value)}`);
  }
  const big = BigInt(value);
  if (big < 0n || big > U64_MAX) throw invalid(`${what} is ${value}; it must be between 0 and 2^64-1`);
  return big;
}

/** An unsigned number that the host takes in 32 bits: from 0 to 2^31-1. */
export function u32(value, what) {
  if (typeof value !== 'number') throw new TypeError(`${what} must be a number, not ${shown(value)}`);
  if (!Number.isInteger(value) || value < 0 || value > U32_MAX) {
    throw invalid(`${what} is ${value}; it must be a whole number between 0 and 2^31-1`);
  }
  return value;
}

/** A BigInt of the host as a number; refuses to round. */
export function safe(value) {
  const n = Number(value);
  if (!Number.isSafeInteger(n)) throw new RangeError(`${value} is more than a number holds; use getBigInt()`);
  return n;
}

/** A text, in which surrogates come in pairs. */
export function string(value, what) {
  if (typeof value !== 'string') throw new TypeError(`${what} must be a string, not ${shown(value)}`);
  if (!value.isWellFormed()) {
    const at = value.search(/[\ud800-\udfff]/u); // with this flag a pair is one character, which this is not
    const half = value.charCodeAt(at).toString(16).toUpperCase();
    throw invalid(`${what} must be Unicode text; its unit ${at} (U+${half}) is half of a surrogate pair`);
  }
  return value;
}

/** A function. */
export function callable(value, what) {
  if (typeof value !== 'function') throw new TypeError(`${what} must be a function, not ${shown(value)}`);
  return value;
}

/** The method by which a live query asks the host to follow it. */
export const FOLLOW = /* @__PURE__ */ Symbol('follow');

/** One value or many, to watch and to follow. */
export function named(values) {
  if (!values?.family) throw new TypeError(`expected a value such as map('todos'), not ${shown(values)}`);
  if (values.family === 'expiring') throw new TypeError('an expiring value cannot be watched or followed; `live.recheck` takes one');
  return { family: values.family, pattern: values.pattern };
}

/** A member, with a number for the host's BigInt, which has no form in JSON. */
export const peer = ({ rttMicros, ...rest }) => ({ ...rest, rttMicros: rttMicros === undefined ? undefined : Number(rttMicros) });

/** What is stored: bytes as they are, or a text in UTF-8. */
export function bytes(value, what = 'the value') {
  if (typeof value === 'string') return encoder.encode(string(value, what));
  if (value instanceof Uint8Array) return value;
  if (value instanceof ArrayBuffer) return new Uint8Array(value);
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  throw new TypeError(`${what} must be a string, bytes or json(…), not ${shown(value)}`);
}

/** Bytes that can read themselves. In JSON they show as their text. */
export class Value extends Uint8Array {
  text() {
    return decoder.decode(this);
  }
  json() {
    return JSON.parse(this.text());
  }
  toString() {
    return this.text();
  }
  toJSON() {
    return this.text();
  }
}

/** What the host gave; undefined stays undefined. */
export const value = (b) => (b === undefined ? undefined : new Value(b.buffer, b.byteOffset, b.length));

export function json(x) {
  const text = JSON.stringify(x);
  if (text === undefined) throw new TypeError(`${shown(x)} has no form in JSON`);
  return value(bytes(text, 'what becomes JSON'));
}

let isBuilt = false;

/** The top level has run. */
export const endRegistration = () => void (isBuilt = true);
export const isRunning = () => isBuilt;

/** A function for the host to call. */
export function registered(f, what) {
  if (isBuilt) throw new Error(`register ${what} at the top level of the module: from here it would never be called`);
  return callable(f, what);
}
