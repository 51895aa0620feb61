// Imports, exports and generates the keys of AES, HMAC, HKDF and PBKDF2.

import { HASH_BYTES, accessError, dataError, notSupported, operationError, readBytes, readInteger, required } from './arguments.js';
import { member, toBase64url } from './encoding.js';
import { randomBytes } from './host.js';

/** @import { Bytes, Jwk, Material, Params } from './types.js' */

const AES_BITS = [128, 192, 256];

/** @param {string} name */
export const isDerivation = (name) => name === 'HKDF' || name === 'PBKDF2';

/** @type {(format: string, data: any, params: Params) => Material} */
export function importKey(format, data, params) {
  const { name } = params;
  if (format !== 'raw' && (format !== 'jwk' || isDerivation(name))) throw notSupported(`${name} keys have no ${format} format`);
  const bytes = format === 'jwk' ? member(data, 'k') : readBytes(data, 'the key');
  const length = bytes.length * 8;
  if (isDerivation(name)) return { type: 'secret', algorithm: { name }, bytes };
  if (name !== 'HMAC') {
    if (!AES_BITS.includes(length)) throw dataError(`an AES key has 128, 192 or 256 bits, not ${length}`);
    return { type: 'secret', algorithm: { name, length }, bytes };
  }
  const hash = { name: required(params, 'hash') };
  if (length === 0) throw dataError('an HMAC key cannot be empty');
  if (Math.ceil((params.length ?? length) / 8) !== bytes.length) throw dataError(`the key has ${length} bits, not ${params.length}`);
  return { type: 'secret', algorithm: { name, hash, length }, bytes };
}

/** @type {(format: string, key: Material) => Bytes} */
export function exportBytes(format, key) {
  if (format !== 'raw') throw accessError(`a secret key cannot be exported as ${format}`);
  return key.bytes;
}

/** @type {(key: Material) => Jwk} */
export const exportJwk = (key) => ({ k: toBase64url(key.bytes) });

/**
 * The bits of a key that is generated or derived.
 * @param {Params} params
 */
export function keyLength(params) {
  if (params.name === 'HMAC') {
    const blockBits = HASH_BYTES[required(params, 'hash')] > 32 ? 1024 : 512;
    const length = readInteger(params.length ?? blockBits, 'length');
    if (length === 0 || length % 8 !== 0) throw operationError('the length of an HMAC key must be a positive multiple of 8');
    return length;
  }
  if (!params.name.startsWith('AES')) throw notSupported(`a key for ${params.name} cannot be made this way`);
  const length = readInteger(params.length, 'length');
  if (!AES_BITS.includes(length)) throw operationError(`an AES key has 128, 192 or 256 bits, not ${length}`);
  return length;
}

/** @param {Params} params */
export const generate = (params) => importKey('raw', randomBytes(keyLength(params) / 8), params);
