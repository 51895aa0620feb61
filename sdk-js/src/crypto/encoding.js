// Base64url and the parts of DER that keys use. The guest converts keys itself, so that a top level can import one.

import { dataError } from './arguments.js';

/** @import { Bytes } from './types.js' */

export const [INTEGER, BIT_STRING, OCTET_STRING, SEQUENCE] = [0x02, 0x03, 0x04, 0x30];

/** The engine has the base64 and hex methods of ES2026. */
const Codec = /** @type {any} */ (Uint8Array);

/** @type {(bytes: Bytes) => string} */
export const toHex = (bytes) => Codec.prototype.toHex.call(bytes);

/** @type {(text: string) => Bytes} */
export const fromHex = (text) => Codec.fromHex(text);

/** @type {(bytes: Bytes) => string} */
export const toBase64url = (bytes) => Codec.prototype.toBase64.call(bytes, { alphabet: 'base64url', omitPadding: true });

/**
 * Decodes a member of a JWK. Like Node.js, it also accepts plain base64.
 * @param {Record<string, string>} jwk
 * @param {string} name
 * @returns {Bytes}
 */
export function member(jwk, name) {
  try {
    return Codec.fromBase64(jwk[name].replaceAll('-', '+').replaceAll('_', '/'));
  } catch {
    throw dataError(`the JWK needs "${name}" in base64url`);
  }
}

/** @param {ArrayLike<number>[]} parts */
export function concat(...parts) {
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    bytes.set(part, offset);
    offset += part.length;
  }
  return bytes;
}

/**
 * @param {number} tag
 * @param {ArrayLike<number>[]} parts
 */
export function encode(tag, ...parts) {
  const content = concat(...parts);
  const { length } = content;
  if (length > 0xffff) throw dataError('the key is too large');
  if (length > 0xff) return concat([tag, 0x82, length >> 8, length & 0xff], content);
  return concat(length > 0x7f ? [tag, 0x81, length] : [tag, length], content);
}

/**
 * The contents of the first elements in `bytes`, which must have these tags.
 * @param {Bytes} bytes
 * @param {number[]} tags
 */
export function decode(bytes, ...tags) {
  let offset = 0;
  return tags.map((tag) => {
    const [found, size] = [bytes[offset], bytes[offset + 1]];
    const start = offset + 2 + (size > 0x7f ? size & 0x7f : 0);
    const length = size > 0x7f ? bytes.subarray(offset + 2, start).reduce((sum, byte) => sum * 256 + byte, 0) : size;
    offset = start + length;
    if (found === tag && offset <= bytes.length) return bytes.subarray(start, offset);
    throw dataError('the key is not DER of the given format');
  });
}

/**
 * The contents of the first elements of a sequence.
 * @param {Bytes} bytes
 * @param {number[]} tags
 */
export const decodeSequence = (bytes, ...tags) => decode(decode(bytes, SEQUENCE)[0], ...tags);

/**
 * An unsigned integer without its leading zeros.
 * @param {Bytes} bytes
 */
export const trimmed = (bytes) => bytes.slice(bytes.findIndex((byte) => byte !== 0));

/** @param {Bytes} bytes */
export function encodeInteger(bytes) {
  const digits = trimmed(bytes);
  return encode(INTEGER, digits[0] > 0x7f ? [0] : [], digits);
}
