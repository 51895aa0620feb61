// Calls `numax:runtime/crypto`.

import * as host from 'numax:runtime/crypto@0.2.0';
import { NumaxError, call } from '../errors.js';
import { dataError, operationError } from './arguments.js';

/**
 * @param {'pbkdf2' | 'hkdf' | 'encrypt' | 'decrypt' | 'generateKey' | 'publicKey' | 'sign' | 'verify' | 'agree'} name
 * @param {unknown[]} args
 */
export function callHost(name, ...args) {
  try {
    return call(host[name], ...args);
  } catch (error) {
    if (!(error instanceof NumaxError) || error.code !== 'invalid') throw error;
    throw name === 'publicKey' ? dataError(error.detail) : operationError(error.detail);
  }
}

/** @param {number} length */
export const randomBytes = (length) => crypto.getRandomValues(new Uint8Array(length));
