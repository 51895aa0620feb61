// Better Auth's variables as options. Better Auth looks for them in `process.env`, which a module does not have.

import { env } from '../others.js';

/** @import { BetterAuthOptions } from 'better-auth' */

/** Better Auth only warns about a shorter secret. Anybody with one signed cookie could search for it offline. */
const MIN_SECRET_LENGTH = 32;

const HOW_TO_MAKE_ONE = `Use ${MIN_SECRET_LENGTH} or more random characters, such as the output of \`openssl rand -base64 32\``;

/** @type {(name: string) => string | undefined} */
const variable = (name) => Reflect.get(env, name) || undefined;

/** @type {(name: string) => string[] | undefined} */
const listVariable = (name) => variable(name)?.split(',').map((item) => item.trim());

/** @type {(item: string, index: number) => { version: number, value: string }} */
function parseVersionedSecret(item, index) {
  const [, version, value] = /^(\d+)\s*:\s*(.+)$/.exec(item) ?? [];
  if (!value) throw new Error(`entry ${index + 1} of BETTER_AUTH_SECRETS must have the form VERSION:SECRET`);
  return { version: Number(version), value };
}

/**
 * The options `secret` and `secrets`. Throws if the secret in use is missing or short. Older secrets can be short, because stored
 * data may need them.
 * @param {BetterAuthOptions} options
 */
export function secretsOf(options) {
  const secret = options.secret || variable('BETTER_AUTH_SECRET') || variable('AUTH_SECRET');
  const secrets = options.secrets ?? listVariable('BETTER_AUTH_SECRETS')?.map(parseVersionedSecret);
  const inUse = secrets ? secrets[0]?.value : secret;
  // Better Auth would fall back to a secret that everybody knows.
  if (!inUse) throw new Error(`BETTER_AUTH_SECRET is not set. Grant it under \`env\` in policy.toml, and pass it with --env. ${HOW_TO_MAKE_ONE}`);
  if (inUse.length < MIN_SECRET_LENGTH) {
    const ofList = options.secrets ? 'the first entry of the option `secrets`' : 'the first entry of BETTER_AUTH_SECRETS';
    const single = options.secret ? 'the option `secret`' : 'BETTER_AUTH_SECRET';
    throw new Error(`${secrets ? ofList : single} is too short. ${HOW_TO_MAKE_ONE}`);
  }
  return { secret, secrets };
}

/** @type {(options: BetterAuthOptions) => BetterAuthOptions['trustedOrigins']} */
function trustedOriginsOf({ trustedOrigins = [] }) {
  const more = listVariable('BETTER_AUTH_TRUSTED_ORIGINS') ?? [];
  if (Array.isArray(trustedOrigins)) return [...trustedOrigins, ...more];
  return async (request) => [...(await trustedOrigins(request)), ...more];
}

/** @type {(options: BetterAuthOptions) => BetterAuthOptions} */
export const withVariables = (options) => ({
  ...options,
  ...secretsOf(options),
  baseURL: options.baseURL ?? variable('BETTER_AUTH_URL'),
  trustedOrigins: trustedOriginsOf(options),
});
