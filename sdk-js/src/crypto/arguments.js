// Reads the arguments of `crypto.subtle`, and makes its errors.

/** @import { Bytes, Params } from './types.js' */

const SIGNING = ['sign', 'verify'];
const WRAPPING = ['wrapKey', 'unwrapKey'];
const ENCRYPTION = ['encrypt', 'decrypt', ...WRAPPING];
const DERIVATION = ['deriveKey', 'deriveBits'];

/**
 * The algorithms, with the JWK type and the possible usages of their keys.
 * @type {Record<string, { kty: string, usages: string[] }>}
 */
export const ALGORITHMS = {
  'RSASSA-PKCS1-v1_5': { kty: 'RSA', usages: SIGNING },
  'RSA-PSS': { kty: 'RSA', usages: SIGNING },
  ECDSA: { kty: 'EC', usages: SIGNING },
  ECDH: { kty: 'EC', usages: DERIVATION },
  Ed25519: { kty: 'OKP', usages: SIGNING },
  X25519: { kty: 'OKP', usages: DERIVATION },
  HMAC: { kty: 'oct', usages: SIGNING },
  'AES-GCM': { kty: 'oct', usages: ENCRYPTION },
  'AES-CBC': { kty: 'oct', usages: ENCRYPTION },
  'AES-CTR': { kty: 'oct', usages: ENCRYPTION },
  'AES-KW': { kty: 'oct', usages: WRAPPING },
  HKDF: { kty: 'oct', usages: DERIVATION },
  PBKDF2: { kty: 'oct', usages: DERIVATION },
};

/** @type {Record<string, number>} */
export const HASH_BYTES = { 'SHA-1': 20, 'SHA-256': 32, 'SHA-384': 48, 'SHA-512': 64 };

const NAMES = Object.keys(ALGORITHMS);
const HASHES = Object.keys(HASH_BYTES);

/** HMAC uses the engine's digests, which include MD5. */
const HMAC_HASHES = [...HASHES, 'MD5'];

/** @param {string} name */
const errors = (name) => (/** @type {string} */ message) => new DOMException(message, name);
export const dataError = errors('DataError');
export const accessError = errors('InvalidAccessError');
export const operationError = errors('OperationError');
export const syntaxError = errors('SyntaxError');
export const notSupported = errors('NotSupportedError');

/**
 * The standard spelling of a name, which is given as a string or as `{ name }`.
 * @param {any} identifier
 * @param {string[]} known
 */
function nameOf(identifier, known) {
  const given = typeof identifier === 'string' ? identifier : identifier?.name;
  if (given === undefined) throw new TypeError('an algorithm is a name or an object with a name');
  const name = known.includes(given) ? given : known.find((name) => name.toUpperCase() === String(given).toUpperCase());
  if (!name) throw notSupported(`numax does not support ${given}; use one of ${known.join(', ')}`);
  return /** @type {string} */ (name);
}

/**
 * @param {any} algorithm
 * @returns {Params}
 */
export function readParams(algorithm) {
  const name = nameOf(algorithm, NAMES);
  if (typeof algorithm === 'string') return { name };
  const hash = algorithm.hash === undefined ? undefined : nameOf(algorithm.hash, name === 'HMAC' ? HMAC_HASHES : HASHES);
  // HMAC often runs in every request, and has only these parameters.
  if (name === 'HMAC') return { name, hash, length: algorithm.length };
  // A proxy also finds inherited parameters, which a copy would drop.
  return new Proxy({ name, hash }, { get: (own, key) => (key in own ? Reflect.get(own, key) : algorithm[key]) });
}

/**
 * @param {Params} params
 * @param {string} member
 */
export function required(params, member) {
  if (params[member] === undefined) throw new TypeError(`${params.name} needs the parameter ${member}`);
  return params[member];
}

/**
 * @param {unknown} value
 * @param {string} what
 */
export function readInteger(value, what) {
  const number = Math.trunc(Number(value));
  if (number >= 0 && number < 2 ** 32) return number;
  throw new TypeError(`${what} must be an unsigned integer, not ${value}`);
}

/**
 * A copy of a buffer or view, so that later changes of it have no effect.
 * @param {unknown} source
 * @param {string} what
 * @returns {Bytes}
 */
export function readBytes(source, what) {
  if (ArrayBuffer.isView(source)) return new Uint8Array(source.buffer, source.byteOffset, source.byteLength).slice();
  if (source instanceof ArrayBuffer) return new Uint8Array(source).slice();
  throw new TypeError(`${what} must be an ArrayBuffer, a typed array or a DataView`);
}
