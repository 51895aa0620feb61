// Better Auth's options, and its instance for a request.

import { HttpError, database, env, turn } from '@numax/sdk';
import { betterAuth } from '@numax/sdk/better-auth';
import type { BetterAuthOptions } from 'better-auth';
import { genericOAuth } from 'better-auth/plugins/generic-oauth';
import { sendMail } from './mail.ts';

/** A turn writes at most 10,000 values, so this commits after each 1,000 notes. */
function deleteNotes(user: string): void {
  const statement = 'DELETE FROM notes WHERE userId = ?1 AND id IN (SELECT id FROM notes WHERE userId = ?1 LIMIT 1000)';
  while (database.execute(statement, user).changes > 0) turn.commit();
}

/** After you add a plugin or a field here, run `npm run tables`. */
export const options = {
  emailAndPassword: {
    enabled: true,
    revokeSessionsOnPasswordReset: true,
    async sendResetPassword({ user, url }) {
      await sendMail(user.email, 'Reset your password', `Choose a new password: ${url}`);
    },
  },
  emailVerification: {
    sendOnSignUp: true,
    async sendVerificationEmail({ user, url }) {
      await sendMail(user.email, 'Confirm your address', `Confirm your address: ${url}`);
    },
  },
  databaseHooks: {
    // Better Auth deletes only its own rows with a user.
    user: { delete: { after: async (user) => deleteNotes(user.id) } },
  },
  plugins: [],
} satisfies BetterAuthOptions;

/** The address that users see, for links and cookies. A client chooses its `Host` header, so that counts only in development. */
function baseUrl(request: Request): string {
  if (env.BETTER_AUTH_URL) return env.BETTER_AUTH_URL;
  const { hostname, origin } = new URL(request.url);
  if (['127.0.0.1', 'localhost', '[::1]'].includes(hostname)) return origin;
  throw new HttpError(500, 'set the variable BETTER_AUTH_URL to the address of this app');
}

function create(baseURL: string, providers: ReturnType<typeof genericOAuth>[] = []) {
  return betterAuth({
    ...options,
    baseURL,
    plugins: [...options.plugins, ...providers],
    rateLimit: { enabled: Boolean(env.BETTER_AUTH_URL) },
    onAPIError: { errorURL: '/' },
  });
}

let last: { baseURL: string; auth: ReturnType<typeof create> } | undefined;

/** The top level cannot read variables, so an instance's first request creates this. */
export function authFor(request: Request) {
  const baseURL = baseUrl(request);
  if (last?.baseURL !== baseURL) last = { baseURL, auth: create(baseURL) };
  return last.auth;
}

/**
 * The same with the OpenID provider. Its plugin fetches the provider's settings when it starts. Only the requests that need
 * the provider create it, so the others never wait for the provider.
 */
export function authWithProviderFor(request: Request) {
  if (!env.OIDC_ISSUER) return authFor(request);
  const provider = {
    providerId: 'oidc',
    discoveryUrl: `${env.OIDC_ISSUER.replace(/\/$/, '')}/.well-known/openid-configuration`,
    clientId: env.OIDC_CLIENT_ID ?? '',
    clientSecret: env.OIDC_CLIENT_SECRET,
    scopes: ['openid', 'email', 'profile'],
    requireIdTokenVerification: true,
  };
  return create(baseUrl(request), [genericOAuth({ config: [provider] })]);
}
