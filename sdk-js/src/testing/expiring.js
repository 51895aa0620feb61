// The interface `expiring` of a test node. The entry '' of a key is its value. Each window has one more entry for each node.

import { Memory } from '../node.js';
import { allowed, copy, duration, names, now, write } from './access.js';

const FAMILY = 'expiring';
/** The host stores the deadline with the value, and the limit on values counts both. */
const DEADLINE_BYTES = 8;
const U64_MAX = 2n ** 64n - 1n;

/**
 * How the names of the current window's entries begin.
 * @param {bigint} milliseconds
 */
function currentWindow(milliseconds) {
  const length = duration('the window', milliseconds);
  return `${length} ${Math.floor(now() / length)} `;
}

/** @type {(key: string, window: string) => bigint} */
function total(key, window) {
  const entries = names(FAMILY, key).filter((entry) => entry.startsWith(window));
  let sum = entries.reduce((before, entry) => before + Memory.here.read(FAMILY, key, entry), 0n);
  // On a real node, a total includes the increments of the turns that run beside this one.
  for (const other of Memory.here.unseen) {
    const isIncrement = other.family === FAMILY && other.key === key && other.entry.startsWith(window) && other.value !== undefined;
    if (isIncrement) sum += BigInt(other.value) - BigInt(other.replaces.at(-1)?.value ?? 0);
  }
  return sum > U64_MAX ? U64_MAX : sum;
}

export const expiring = {
  /** @param {string} key */
  get(key) {
    const stored = allowed(FAMILY, key).read(FAMILY, key, '');
    return stored && now() < stored.deadline ? copy(stored.bytes) : undefined;
  },

  /** @type {(key: string, bytes: Uint8Array, ttl: bigint) => void} */
  set(key, bytes, ttl) {
    write(FAMILY, key, '', { bytes: copy(bytes), length: DEADLINE_BYTES + bytes.length, deadline: now() + duration('the time to live', ttl) });
  },

  /** @param {string} key */
  remove(key) {
    for (const entry of names(FAMILY, key)) write(FAMILY, key, entry);
  },

  /** @type {(key: string, by: bigint, milliseconds: bigint) => bigint} */
  increment(key, by, milliseconds) {
    const [node, window] = [allowed(FAMILY, key), currentWindow(milliseconds)];
    const own = (node.read(FAMILY, key, window + node.id) ?? 0n) + by;
    if (by > 0n) write(FAMILY, key, window + node.id, own);
    return total(key, window);
  },

  /** @type {(key: string, milliseconds: bigint) => bigint} */
  count: (key, milliseconds) => total(key, currentWindow(milliseconds)),
};
