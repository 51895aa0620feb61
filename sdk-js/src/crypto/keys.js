// `CryptoKey`, and the rules for usages and JWKs that all algorithms share.

import { hiddenField } from '../web/hidden-field.js';
import { ALGORITHMS, accessError, dataError, notSupported, syntaxError } from './arguments.js';
import * as asymmetric from './asymmetric.js';
import * as secret from './secret.js';

/** @import { HiddenField } from '../web/hidden-field.js' */
/** @import { Jwk, KeyAlgorithm, Material, Params } from './types.js' */

/**
 * `shown` holds the copies that a key's properties return, so that changing them grants nothing.
 * @type {HiddenField<Material & { extractable: boolean, usages: string[], shown: { algorithm?: object, usages?: string[] } }>}
 */
const states = hiddenField();

/** @param {object} key */
export function stateOf(key) {
  const state = states.get(Object(key));
  if (!state) throw new TypeError('the key must be a CryptoKey');
  return state;
}

export class CryptoKey {
  constructor() {
    throw new TypeError('Illegal constructor');
  }
  get type() {
    return stateOf(this).type;
  }
  get extractable() {
    return stateOf(this).extractable;
  }
  get algorithm() {
    const { shown, algorithm } = stateOf(this);
    return (shown.algorithm ??= structuredClone(algorithm));
  }
  get usages() {
    const { shown, usages } = stateOf(this);
    return (shown.usages ??= [...usages]);
  }
  get [Symbol.toStringTag]() {
    return 'CryptoKey';
  }
}

/**
 * Of the supported algorithms, a public key can only verify.
 * @type {(type: string, usage: string) => boolean}
 */
const suits = (type, usage) => type === 'secret' || (type === 'public') === (usage === 'verify');

/** @type {(material: Material, extractable: boolean, usages: string[]) => CryptoKey} */
function createKey(material, extractable, usages) {
  const { type, algorithm: { name } } = material;
  const distinct = usages.filter((usage, index) => {
    if (!ALGORITHMS[name].usages.includes(usage) || !suits(type, usage)) throw syntaxError(`a ${type} ${name} key cannot ${usage}`);
    return usages.indexOf(usage) === index;
  });
  if (usages.length === 0 && type !== 'public') throw syntaxError(`a ${type} key needs at least one usage`);
  if (extractable && secret.isDerivation(name)) throw syntaxError(`a key for ${name} cannot be extractable`);
  const key = Object.create(CryptoKey.prototype);
  states.set(key, { ...material, extractable: Boolean(extractable), usages: distinct, shown: {} });
  return key;
}

/**
 * The material of a key that permits this use.
 * @type {(key: CryptoKey, params: Params, usage: string) => Material}
 */
export function useKey(key, { name }, usage) {
  const state = stateOf(key);
  if (!ALGORITHMS[name].usages.includes(usage)) throw notSupported(`${name} cannot ${usage}`);
  if (state.algorithm.name !== name) throw accessError(`the key is for ${state.algorithm.name}, not ${name}`);
  if (!state.usages.includes(usage)) throw accessError(`the key's usages do not include ${usage}`);
  return state;
}

/** @param {string} name */
const familyOf = (name) => (ALGORITHMS[name].kty === 'oct' ? secret : asymmetric);

/** @param {string} format */
function checkFormat(format) {
  if (!['raw', 'spki', 'pkcs8', 'jwk'].includes(format)) throw new TypeError(`the format is raw, spki, pkcs8 or jwk, not ${format}`);
}

/**
 * The values that a JWK's `alg` may have, or none if it is not checked.
 * @param {KeyAlgorithm} algorithm
 */
function jwkAlgorithms({ name, hash, length, namedCurve }) {
  if (name.startsWith('AES')) return [`A${length}${name.slice('AES-'.length)}`];
  if (name === 'Ed25519') return ['Ed25519', 'EdDSA'];
  if (name === 'ECDSA') return [namedCurve === 'P-521' ? 'ES512' : `ES${namedCurve?.slice('P-'.length)}`];
  const prefix = { HMAC: 'HS', 'RSASSA-PKCS1-v1_5': 'RS', 'RSA-PSS': 'PS' }[name];
  return hash?.name.startsWith('SHA-') ? [prefix + hash.name.slice('SHA-'.length)] : [];
}

/** @type {(jwk: Jwk, algorithm: KeyAlgorithm, extractable: boolean, usages: string[]) => void} */
function checkJwk({ use, key_ops: operations, ext, alg }, algorithm, extractable, usages) {
  const expectedUse = ALGORITHMS[algorithm.name].usages.includes('sign') ? 'sig' : 'enc';
  if (use !== undefined && usages.length > 0 && use !== expectedUse) throw dataError(`the JWK's "use" is ${use}, not ${expectedUse}`);
  if (operations !== undefined && !(Array.isArray(operations) && usages.every((usage) => operations.includes(usage)))) {
    throw dataError(`the JWK's "key_ops" do not include ${usages.join(' and ')}`);
  }
  if (ext === false && extractable) throw dataError('the JWK is not extractable');
  const expected = jwkAlgorithms(algorithm);
  if (alg !== undefined && expected.length > 0 && !expected.includes(alg)) throw dataError(`the JWK's "alg" is ${alg}, not ${expected[0]}`);
}

/** @type {(format: string, data: any, params: Params, extractable: boolean, usages: string[]) => CryptoKey} */
export function importKey(format, data, params, extractable, usages) {
  checkFormat(format);
  const { kty } = ALGORITHMS[params.name];
  if (format === 'jwk' && data?.kty !== kty) throw dataError(`${params.name} needs a JWK object whose "kty" is ${kty}`);
  const material = familyOf(params.name).importKey(format, data, params);
  if (format === 'jwk') checkJwk(data, material.algorithm, extractable, usages);
  return createKey(material, extractable, usages);
}

/** @type {(format: string, key: CryptoKey) => Jwk | ArrayBuffer} */
export function exportKey(format, key) {
  checkFormat(format);
  const state = stateOf(key);
  if (!state.extractable) throw accessError('the key is not extractable');
  const { name } = state.algorithm;
  if (format !== 'jwk') return familyOf(name).exportBytes(format, state).slice().buffer;
  const [alg] = name === 'ECDSA' ? [] : jwkAlgorithms(state.algorithm);
  return { key_ops: [...state.usages], ext: true, kty: ALGORITHMS[name].kty, ...familyOf(name).exportJwk(state), ...(alg && { alg }) };
}

/** @type {(params: Params, extractable: boolean, usages: string[]) => CryptoKey | Record<string, CryptoKey>} */
export function generateKey(params, extractable, usages) {
  if (familyOf(params.name) === secret) return createKey(secret.generate(params), extractable, usages);
  const [publicKey, privateKey] = asymmetric.generate(params);
  return {
    publicKey: createKey(publicKey, true, usages.filter((usage) => suits('public', usage))),
    privateKey: createKey(privateKey, extractable, usages.filter((usage) => suits('private', usage))),
  };
}
