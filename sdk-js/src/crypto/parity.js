// For tests: applies the limits of a real node to the WebCrypto of Node.js while a handler runs.

import { inGuest } from '../parity.js';
import { readParams } from './arguments.js';
import { checkCipher, checkDerivation, checkGeneration, checkKey, checkSignature, checkSize } from './limits.js';

/** @type {(algorithm: unknown, key: unknown, data: ArrayBuffer) => void} */
function cipher(algorithm, _key, data) {
  checkCipher(readParams(algorithm));
  checkSize(readParams(algorithm), data);
}

/** @type {(operation: 'sign' | 'verify', algorithm: unknown, key: CryptoKey, data: ArrayBuffer) => void} */
function signature(operation, algorithm, key, data) {
  checkSignature(operation, readParams(algorithm), key);
  checkSize(readParams(algorithm), data);
}

/** @type {Record<string, (...args: any[]) => void>} */
const CHECKS = {
  encrypt: cipher,
  decrypt: cipher,
  sign: (algorithm, key, data) => signature('sign', algorithm, key, data),
  verify: (algorithm, key, _signature, data) => signature('verify', algorithm, key, data),
  generateKey: (algorithm) => checkGeneration(readParams(algorithm)),
  importKey: (_format, _data, algorithm) => readParams(algorithm),
  deriveBits: (algorithm, _key, bits) => checkDerivation(readParams(algorithm), bits),
  deriveKey: (algorithm, _key, derived) => checkDerivation(readParams(algorithm), readParams(derived).length ?? 512),
  wrapKey: (_format, _key, _wrappingKey, algorithm) => checkCipher(readParams(algorithm)),
  unwrapKey(_format, _data, _key, algorithm, unwrapped) {
    checkCipher(readParams(algorithm));
    readParams(unwrapped);
  },
};

const subtle = Object.getPrototypeOf(crypto.subtle);
for (const [name, check] of Object.entries(CHECKS)) {
  const method = subtle[name];
  subtle[name] = async function (/** @type {unknown[]} */ ...args) {
    if (!inGuest()) return method.apply(this, args);
    check(...args);
    const result = await method.apply(this, args);
    for (const value of [...args, result]) if (value instanceof CryptoKey) checkKey(value);
    return result;
  };
}
