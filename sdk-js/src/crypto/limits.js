// What WebCrypto allows but the host does not. Tests apply the same checks to the WebCrypto of Node.js.

import { HASH_BYTES, notSupported } from './arguments.js';

/** @import { KeyAlgorithm, Params } from './types.js' */

const RSA_BITS = [2048, 3072, 4096];
const MAX_PBKDF2_ROUNDS = 3_000_000;
const MAX_PBKDF2_BITS = 8192;

/** The host copies at most 16 MiB of arguments for a call. */
const MAX_DATA = 15 << 20;

/** @param {Uint8Array | undefined} bytes */
const toNumber = (bytes) => bytes?.reduce((value, byte) => value * 256 + byte, 0) ?? 0;

/** @param {{ type: string, algorithm: KeyAlgorithm }} key */
export function checkKey({ type, algorithm: { modulusLength: bits, publicExponent } }) {
  if (bits === undefined) return;
  if (type === 'private' && (!RSA_BITS.includes(bits) || toNumber(publicExponent) < 65537)) {
    throw notSupported('numax supports RSA private keys of 2048, 3072 or 4096 bits, with an exponent of at least 65537');
  }
  if (Math.ceil(bits / 8) < 256 || bits > 8192) throw notSupported(`numax supports RSA public keys of 2048 to 8192 bits, not ${bits}`);
}

/** @param {Params} params */
export function checkGeneration({ name, modulusLength, publicExponent }) {
  if (name.startsWith('RSA') && (!RSA_BITS.includes(Number(modulusLength)) || toNumber(publicExponent) !== 65537)) {
    throw notSupported('numax generates RSA keys of 2048, 3072 or 4096 bits, with the exponent 65537');
  }
}

/**
 * @param {'sign' | 'verify'} operation
 * @param {Params} params
 * @param {{ algorithm: KeyAlgorithm }} key
 */
export function checkSignature(operation, { name, saltLength }, { algorithm: { hash } }) {
  if (!name.startsWith('RSA') || !hash) return;
  if (hash.name === 'SHA-1' && (operation === 'sign' || name === 'RSA-PSS')) {
    throw notSupported(`numax cannot ${operation} with ${name} and SHA-1; use SHA-256`);
  }
  if (name === 'RSA-PSS' && Number(saltLength) !== HASH_BYTES[hash.name]) {
    throw notSupported(`numax supports RSA-PSS with ${hash.name} only with a saltLength of ${HASH_BYTES[hash.name]}`);
  }
}

/** @param {Params} params */
export function checkCipher({ name, iv, tagLength }) {
  if (name !== 'AES-GCM') return;
  if (![12, 16].includes(iv?.byteLength)) throw notSupported('numax supports AES-GCM with an iv of 12 or 16 bytes');
  if ([32, 64].includes(Number(tagLength))) throw notSupported('numax supports AES-GCM with a tagLength of 96 to 128 bits');
}

/**
 * @param {Params} params
 * @param {{ byteLength: number }} data
 */
export function checkSize({ name, additionalData }, data) {
  if (name !== 'HMAC' && data.byteLength + (additionalData?.byteLength ?? 0) > MAX_DATA) {
    throw notSupported(`numax supports ${name} on at most 15 MiB at a time; split the data`);
  }
}

/**
 * @param {Params} params
 * @param {number} bits
 */
export function checkDerivation({ name, hash, iterations }, bits) {
  if (name !== 'PBKDF2' || !hash) return;
  if (bits > MAX_PBKDF2_BITS) throw notSupported(`numax derives at most ${MAX_PBKDF2_BITS} bits with PBKDF2`);
  const limit = Math.floor(MAX_PBKDF2_ROUNDS / Math.ceil(bits / 8 / HASH_BYTES[hash]));
  if (iterations > limit) throw notSupported(`numax supports at most ${limit} iterations of PBKDF2 for ${bits} bits with ${hash}`);
}
