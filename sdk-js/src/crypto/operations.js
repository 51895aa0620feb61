// Signing, encryption and derivation, with keys whose usages are already checked.

import { HASH_BYTES, accessError, operationError, readBytes, readInteger, required } from './arguments.js';
import { concat, fromHex, toHex } from './encoding.js';
import { constantTimeEqual, hmac } from './hmac.js';
import { callHost, randomBytes } from './host.js';
import { stateOf } from './keys.js';
import { checkCipher, checkDerivation, checkSignature, checkSize } from './limits.js';

/** @import { Bytes, Material, Params } from './types.js' */

const EMPTY = new Uint8Array(0);
const AES_BLOCK = 16;

/** Every HMAC key has a hash. @param {Material} key */
const hashOf = (key) => /** @type {string} */ (key.algorithm.hash?.name);

/** @type {(operation: 'sign' | 'verify', params: Params, key: Material, data: Bytes) => { name: string, hash: string }} */
function schemeOf(operation, params, key, data) {
  checkSignature(operation, params, key);
  checkSize(params, data);
  return { name: params.name, hash: params.name === 'ECDSA' ? required(params, 'hash') : key.algorithm.hash?.name };
}

/** @type {(params: Params, key: Material, data: Bytes) => Bytes | Promise<Bytes>} */
export function sign(params, key, data) {
  if (params.name === 'HMAC') return hmac(hashOf(key), key.bytes, data);
  const scheme = schemeOf('sign', params, key, data);
  return callHost('sign', scheme, key.bytes, data, params.name === 'RSA-PSS' ? randomBytes(HASH_BYTES[scheme.hash]) : EMPTY);
}

/** @type {(params: Params, key: Material, signature: Bytes, data: Bytes) => boolean | Promise<boolean>} */
export function verify(params, key, signature, data) {
  if (params.name !== 'HMAC') return callHost('verify', schemeOf('verify', params, key, data), key.bytes, data, signature);
  return hmac(hashOf(key), key.bytes, data).then((expected) => constantTimeEqual(expected, signature));
}

/** @type {(direction: 'encrypt' | 'decrypt', params: Params, key: Material, data: Bytes) => Bytes} */
export function applyCipher(direction, params, key, data) {
  const { name } = params;
  checkSize(params, data);
  if (name === 'AES-CTR') return applyCounter(params, key, data);
  const cipher = { name, iv: name === 'AES-KW' ? EMPTY : readBytes(params.iv, 'iv'), additionalData: EMPTY, tagLength: 0 };
  checkCipher(params);
  if (name === 'AES-GCM') {
    cipher.additionalData = readBytes(params.additionalData ?? EMPTY, 'additionalData');
    cipher.tagLength = wholeBytes(params.tagLength ?? 128, 'tagLength');
  }
  const output = callHost(direction, cipher, key.bytes, data);
  if (!output) throw operationError('decryption failed: the key or a parameter is wrong, or the data was changed');
  return output;
}

/**
 * The host increments the whole counter block, and WebCrypto only its last `length` bits. So the data is split where those wrap.
 * @type {(params: Params, key: Material, data: Bytes) => Bytes}
 */
function applyCounter(params, key, data) {
  const [counter, bits] = [readBytes(params.counter, 'counter'), readInteger(params.length, 'length')];
  if (counter.length !== AES_BLOCK || bits < 1 || bits > 128) throw operationError('AES-CTR needs a counter of 16 bytes and a length of 1 to 128');
  if (data.length > 2 ** bits * AES_BLOCK) throw operationError(`a counter of ${bits} bits would repeat in this data`);
  /** @type {(iv: Bytes, part: Bytes) => Bytes} */
  const run = (iv, part) => callHost('encrypt', { name: 'AES-CTR', iv, additionalData: EMPTY, tagLength: 0 }, key.bytes, part);
  const [start, period] = [BigInt(`0x${toHex(counter)}`), 1n << BigInt(bits)];
  const beforeWrap = Number(period - (start % period)) * AES_BLOCK;
  if (data.length <= beforeWrap) return run(counter, data);
  const wrapped = fromHex((start - (start % period)).toString(16).padStart(2 * AES_BLOCK, '0'));
  return concat(run(counter, data.slice(0, beforeWrap)), run(wrapped, data.slice(beforeWrap)));
}

/** @type {(bits: number | null, what: string) => number} */
function wholeBytes(bits, what) {
  if (bits === null || readInteger(bits, what) % 8 !== 0) throw operationError(`${what} must be a multiple of 8 bits`);
  return readInteger(bits, what) / 8;
}

/** @type {(params: Params, key: Material, bits: number | null) => Bytes} */
export function derive(params, key, bits) {
  if (key.type === 'private') return agree(params, key, bits === null ? null : readInteger(bits, 'the length'));
  const [hash, salt, length] = [required(params, 'hash'), readBytes(params.salt, 'salt'), wholeBytes(bits, 'the length')];
  if (params.name === 'HKDF') return callHost('hkdf', hash, key.bytes, salt, readBytes(params.info, 'info'), length);
  checkDerivation(params, length * 8);
  return callHost('pbkdf2', hash, key.bytes, salt, readInteger(params.iterations, 'iterations'), length);
}

/** @type {(params: Params, key: Material, bits: number | null) => Bytes} */
function agree(params, key, bits) {
  const peer = stateOf(required(params, 'public'));
  if (peer.type !== 'public' || peer.algorithm.name !== params.name || peer.algorithm.namedCurve !== key.algorithm.namedCurve) {
    throw accessError(`the parameter public must be a public ${params.name} key of the same curve`);
  }
  const secret = callHost('agree', key.bytes, peer.bytes);
  if (bits === null) return secret;
  if (bits > secret.length * 8) throw operationError(`the shared secret has only ${secret.length * 8} bits`);
  const prefix = secret.slice(0, Math.ceil(bits / 8));
  if (bits % 8 !== 0) prefix[prefix.length - 1] &= 0xff << (8 - (bits % 8));
  return prefix;
}
