// HMAC (RFC 2104) from two digests. The engine's own HMAC spends most of its time setting up an OpenSSL key.
//
// This needs no host, so it also works at the top level.

/** @import { Bytes } from './types.js' */

/** The wrapper of web/stable-bytes.js, so that garbage collection cannot move the input. */
const digest = crypto.subtle.digest.bind(crypto.subtle);

const INNER_PAD = 0x36;
const OUTER_PAD = 0x5c;

/** @param {string} hash */
const blockBytes = (hash) => (hash === 'SHA-384' || hash === 'SHA-512' ? 128 : 64);

/**
 * One block that holds the key XOR `pad`, followed by `message`.
 * @type {(key: Bytes, pad: number, block: number, message: Bytes) => Bytes}
 */
function keyed(key, pad, block, message) {
  const input = new Uint8Array(block + message.length).fill(pad, 0, block);
  for (let i = 0, { length } = key; i < length; i++) input[i] = key[i] ^ pad;
  input.set(message, block);
  return input;
}

/** @type {(hash: string, key: Bytes, data: Bytes) => Promise<Bytes>} */
export async function hmac(hash, key, data) {
  const block = blockBytes(hash);
  if (key.length > block) key = new Uint8Array(await digest(hash, key));
  const inner = new Uint8Array(await digest(hash, keyed(key, INNER_PAD, block, data)));
  return new Uint8Array(await digest(hash, keyed(key, OUTER_PAD, block, inner)));
}

/**
 * Compares in a time that depends only on the lengths, which are public.
 * @type {(expected: Bytes, given: Bytes) => boolean}
 */
export function constantTimeEqual(expected, given) {
  const { length } = expected;
  if (given.length !== length) return false;
  let difference = 0;
  for (let i = 0; i < length; i++) difference |= expected[i] ^ given[i];
  return difference === 0;
}
