// Encrypts stored secrets with Better Auth's secret, so that an export or a backup does not reveal them.

import { symmetricDecrypt, symmetricEncrypt } from 'better-auth/crypto';
import { secretsOf } from './variables.js';

/** @import { BetterAuthOptions, BetterAuthPlugin } from 'better-auth' */

/** How the plugins store a one-time code: the code, and the number of failed attempts. */
const CODE = /^[^\s"]+:\d+$/;

const ENCRYPTED = 'encrypted ';

/** @param {BetterAuthOptions} options */
function keyOf(options) {
  const { secret, secrets } = secretsOf(options);
  if (!secrets) return String(secret);
  const keys = new Map(secrets.map(({ version, value }) => [Number(version), value]));
  return { keys, currentVersion: Number(secrets[0].version), legacySecret: secret };
}

/** @type {(text: string, options?: BetterAuthOptions) => Promise<string>} */
export const encrypt = async (text, options = {}) => symmetricEncrypt({ key: keyOf(options), data: text });

/** @type {(encrypted: string, options?: BetterAuthOptions) => Promise<string>} */
export async function decrypt(encrypted, options = {}) {
  return symmetricDecrypt({ key: keyOf(options), data: encrypted }).catch((cause) => {
    throw new Error("cannot decrypt the text; it was not encrypted with one of Better Auth's present secrets", { cause });
  });
}

/**
 * The schema with which one-time codes are stored encrypted. A hash would not protect six digits.
 * @type {(options: BetterAuthOptions) => BetterAuthPlugin['schema']}
 */
export function encryptedCodes(options) {
  /** @type {(value: any) => Promise<any>} */
  const input = async (value) => (CODE.test(value) ? ENCRYPTED + (await encrypt(value, options)) : value);
  /** @type {(value: any) => Promise<any>} */
  async function output(value) {
    if (!value?.startsWith(ENCRYPTED)) return value;
    // After a change of the secret, the row must stay readable for its removal. It then has a code that nobody knows.
    return decrypt(value.slice(ENCRYPTED.length), options).catch(() => `${crypto.randomUUID()}:0`);
  }
  const fieldName = options.verification?.fields?.value || 'value';
  return { verification: { fields: { value: { type: 'string', required: true, fieldName, transform: { input, output } } } } };
}
