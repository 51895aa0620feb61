// Better Auth on numax. The documentation is in better-auth.d.ts. No other file of the SDK imports this one.

import { AsyncLocalStorage } from '#async-hooks';
import { createAuthMiddleware, isAPIError, setShouldSkipSessionRefresh } from 'better-auth/api';
import { betterAuth as createAuth } from 'better-auth/minimal';
import { createAdapter, tablesFor } from './better-auth/adapter.js';
import { allowPlainHttp, dependsOnRequest } from './better-auth/cookies.js';
import { encryptedCodes } from './better-auth/encryption.js';
import { CLIENT_ADDRESS, rateLimitOf, withClientAddress } from './better-auth/rate-limits.js';
import { INSERTED, toToml } from './better-auth/tables.js';
import { withTime } from './better-auth/tokens.js';
import { UniqueViolation } from './better-auth/transaction.js';
import { withVariables } from './better-auth/variables.js';
import { map } from './families.js';
import { live, passwords } from './others.js';

export { decrypt, encrypt } from './better-auth/encryption.js';

/** @import { BetterAuthOptions, BetterAuthPlugin } from 'better-auth' */
/** @import { Failure } from './better-auth/adapter.js' */
/** @import { Settings } from './better-auth.d.ts' */

/**
 * The errors that the adapter has met in the running call of `handler` or `api`.
 * @type {AsyncLocalStorage<(Failure | UniqueViolation)[]>}
 */
const adapterErrors = new AsyncLocalStorage();

/** @type {(settings?: Settings) => (options: BetterAuthOptions) => import('better-auth').DBAdapter} */
export const numaxAdapter = (settings) => (options) => createAdapter(options, settings?.prefix);

/** @type {(options?: BetterAuthOptions, settings?: Settings) => string} */
export const policyTables = (options = {}, settings = {}) => toToml(tablesFor(options, settings.prefix).values());

/**
 * A transaction that loses a conflict runs again, and may then fail. Its first attempt has already set the cookies of a session that
 * was never stored.
 */
const dropUnstoredSession = createAuthMiddleware(async ({ context }) => {
  if (!isAPIError(context.returned) || context.returned.statusCode < 400) return;
  context.setNewSession(null);
  context.responseHeaders?.delete('set-cookie');
});

/** Fails if the policy lacks a table or a column of these options. Better Auth's own `/ok` reads nothing. */
const readEveryTable = createAuthMiddleware(async ({ context }) => {
  for (const model of Object.keys(context.tables)) await context.adapter.findMany({ model, limit: 1 });
});

/** A node with too few peers for its `copies` would respond with 504 to a read that extends the session. */
const skipRefresh = createAuthMiddleware(async () => void (await setShouldSkipSessionRefresh(true)));

/** @type {(violation: UniqueViolation) => Response} */
const conflict = ({ fields }) =>
  Response.json({ code: 'ALREADY_EXISTS', message: `This value of ${fields} is already taken. Start again, or choose another.` }, { status: 409 });

/** @type {(options: BetterAuthOptions, background: Promise<unknown>[]) => BetterAuthPlugin} */
const plugin = (options, background) => ({
  id: 'numax',
  schema: encryptedCodes(options),
  init: ({ options }) => ({
    context: { runInBackground: (/** @type {Promise<unknown>} */ work) => void background.push(work.catch(() => {})) },
    options: options.secondaryStorage ? {} : {
      databaseHooks: { session: { create: { before: async ({ token }) => ({ data: { token: withTime(token) } }) } } },
    },
  }),
  hooks: {
    before: [
      { matcher: ({ path }) => path === '/ok', handler: readEveryTable },
      { matcher: ({ headers }) => Boolean(headers?.has('numax-read-only')), handler: skipRefresh },
    ],
    after: [
      { matcher: ({ context }) => Boolean(context.newSession), handler: dropUnstoredSession },
      { matcher: () => background.length > 0, handler: createAuthMiddleware(async () => void (await Promise.all(background.splice(0)))) },
    ],
  },
});

/**
 * Some endpoints catch every error of the database. A sign-out then reports success, an OAuth callback blames the user, and a good
 * API key is invalid. This finds such an error.
 * @type {(errors: (Failure | UniqueViolation)[]) => Failure | undefined}
 */
const failureIn = (errors) => /** @type {Failure | undefined} */ (errors.find((error) => !(error instanceof UniqueViolation)));

/** @type {(options?: BetterAuthOptions, settings?: Settings) => object} */
export function betterAuth(given = {}, { prefix = 'auth' } = {}) {
  if (given.database) throw new TypeError('betterAuth of @numax/sdk/better-auth stores its data in numax; remove the option `database`');
  const options = withVariables(given);
  /**
   * Work that nobody awaits. An instance does nothing after its response, so each endpoint waits for this.
   * @type {Promise<unknown>[]}
   */
  const background = [];
  const { advanced, emailAndPassword, verification } = options;
  const isSecureByRequest = dependsOnRequest(options);
  const auth = createAuth({
    ...options,
    database: (/** @type {BetterAuthOptions} */ all) => createAdapter(all, prefix, (error) => adapterErrors.getStore()?.push(error)),
    emailAndPassword: {
      enabled: false,
      ...emailAndPassword,
      password: {
        hash: async (password) => passwords.hash(password.toWellFormed().normalize('NFKC')),
        verify: async ({ password, hash }) => passwords.verify(password.toWellFormed().normalize('NFKC'), hash),
        ...emailAndPassword?.password,
      },
    },
    verification: { ...verification, storeIdentifier: verification?.storeIdentifier ?? 'hashed' },
    rateLimit: rateLimitOf(options, prefix),
    advanced: {
      ...advanced,
      defaultCookieAttributes: { ...advanced?.defaultCookieAttributes, ...(isSecureByRequest && { secure: true }) },
      ipAddress: { ipAddressHeaders: [CLIENT_ADDRESS], ...advanced?.ipAddress },
    },
    plugins: [plugin(options, background), ...(options.plugins ?? [])],
  });

  /** @type {(request: Request) => Promise<Response>} */
  async function handler(request) {
    /** @type {(Failure | UniqueViolation)[]} */
    const errors = [];
    const response = await adapterErrors.run(errors, () => auth.handler(withClientAddress(request, options)));
    // No hook runs after an endpoint that returns a Response.
    await Promise.all(background.splice(0));
    const failure = failureIn(errors);
    if (failure) return failure.getResponse();
    if (isSecureByRequest) allowPlainHttp(response.headers, request);
    // Most endpoints look for a unique value before they write it, and do not expect another request to take it in between.
    const last = errors.at(-1);
    return response.status === 500 && last instanceof UniqueViolation ? conflict(last) : response;
  }

  /**
   * Gives an endpoint of `api` what `handler` adds to a request.
   * @param {(input: any) => Promise<any>} endpoint
   */
  function wrap(endpoint) {
    /** @param {{ request?: Request, headers?: HeadersInit }} [input] */
    async function call(input) {
      /** @type {(Failure | UniqueViolation)[]} */
      const errors = [];
      const result = await adapterErrors.run(errors, () => endpoint(input));
      const failure = failureIn(errors);
      if (failure && result instanceof Response) return failure.getResponse();
      if (failure) throw failure;
      if (isSecureByRequest && result?.headers instanceof Headers) allowPlainHttp(result.headers, input?.request ?? input ?? {});
      return result;
    }
    return Object.assign(call, endpoint);
  }

  /** @param {Request} request */
  async function liveSession({ headers }) {
    const found = await auth.api.getSession({ headers, query: { disableCookieCache: true, disableRefresh: true } });
    if (!found) return null;
    const sessions = tablesFor(options, prefix).get('session');
    if (!sessions) throw new TypeError('liveSession needs the sessions in the database; set session.storeSessionInDatabase');
    live.recheck(map(sessions.keyPrefix + found.session.id), INSERTED);
    return found;
  }

  const api = Object.fromEntries(Object.entries(auth.api).map(([name, endpoint]) => [name, wrap(endpoint)]));
  return { ...auth, api, handler, fetch: handler, liveSession };
}
