// Completes the engine's `crypto.subtle`. Only `digest` stays as it is.

import { dataError, readBytes, readParams } from './arguments.js';
import { CryptoKey, exportKey, generateKey, importKey, useKey } from './keys.js';
import { applyCipher, derive, sign, verify } from './operations.js';
import { isDerivation, keyLength } from './secret.js';

/** @param {Uint8Array} bytes */
const toBuffer = (bytes) => bytes.slice().buffer;

/** @param {Uint8Array} bytes */
function parseJwk(bytes) {
  try {
    return JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    throw dataError('the unwrapped key is not a JWK');
  }
}

/** @type {Record<string, (...args: any[]) => Promise<unknown>>} */
const methods = {
  async importKey(format, data, algorithm, extractable, usages) {
    return importKey(format, data, readParams(algorithm), extractable, [...usages]);
  },
  async exportKey(format, key) {
    return exportKey(format, key);
  },
  async generateKey(algorithm, extractable, usages) {
    return generateKey(readParams(algorithm), extractable, [...usages]);
  },
  async sign(algorithm, key, data) {
    const params = readParams(algorithm);
    return toBuffer(await sign(params, useKey(key, params, 'sign'), readBytes(data, 'the data')));
  },
  async verify(algorithm, key, signature, data) {
    const params = readParams(algorithm);
    return verify(params, useKey(key, params, 'verify'), readBytes(signature, 'the signature'), readBytes(data, 'the data'));
  },
  async encrypt(algorithm, key, data) {
    const params = readParams(algorithm);
    return toBuffer(applyCipher('encrypt', params, useKey(key, params, 'encrypt'), readBytes(data, 'the data')));
  },
  async decrypt(algorithm, key, data) {
    const params = readParams(algorithm);
    return toBuffer(applyCipher('decrypt', params, useKey(key, params, 'decrypt'), readBytes(data, 'the data')));
  },
  async deriveBits(algorithm, key, length = null) {
    const params = readParams(algorithm);
    return toBuffer(derive(params, useKey(key, params, 'deriveBits'), length));
  },
  async deriveKey(algorithm, key, derivedAlgorithm, extractable, usages) {
    const [params, derived] = [readParams(algorithm), readParams(derivedAlgorithm)];
    const bytes = derive(params, useKey(key, params, 'deriveKey'), isDerivation(derived.name) ? null : keyLength(derived));
    return importKey('raw', bytes, derived, extractable, [...usages]);
  },
  async wrapKey(format, key, wrappingKey, algorithm) {
    const params = readParams(algorithm);
    const material = useKey(wrappingKey, params, 'wrapKey');
    let exported = exportKey(format, key);
    if (format === 'jwk') {
      const json = JSON.stringify(exported);
      // AES-KW takes a multiple of 8 bytes.
      exported = new TextEncoder().encode(params.name === 'AES-KW' ? json.padEnd(Math.ceil(json.length / 8) * 8) : json);
    }
    return toBuffer(applyCipher('encrypt', params, material, readBytes(exported, 'the key')));
  },
  async unwrapKey(format, wrapped, unwrappingKey, algorithm, keyAlgorithm, extractable, usages) {
    const params = readParams(algorithm);
    const bytes = applyCipher('decrypt', params, useKey(unwrappingKey, params, 'unwrapKey'), readBytes(wrapped, 'the key'));
    return importKey(format, format === 'jwk' ? parseJwk(bytes) : bytes, readParams(keyAlgorithm), extractable, [...usages]);
  },
};

Object.assign(SubtleCrypto.prototype, methods);
// The bundler may rename the class, and libraries check its name.
Object.assign(globalThis, { CryptoKey: Object.defineProperty(CryptoKey, 'name', { value: 'CryptoKey' }) });
