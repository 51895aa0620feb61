/**
 * Better Auth 1.7 on numax. Install the package `better-auth` yourself. The guide "Add login" explains the setup and its limits.
 *
 * The policy must have the tables of {@link policyTables}, and these capabilities:
 *
 * ```toml
 * maps     = ["auth:*"]
 * expiring = ["auth:*"]
 * env      = ["BETTER_AUTH_SECRET", "BETTER_AUTH_SECRETS", "BETTER_AUTH_URL", "BETTER_AUTH_TRUSTED_ORIGINS"]
 * locks    = true
 * random   = true
 * time     = true
 * ```
 *
 * Each write of Better Auth commits the open turn, and so releases its locks. Get the session before you lock or write.
 */

import type { Auth, BetterAuthOptions, DBAdapter } from 'better-auth';

export interface Settings {
  /** What the keys and the names of the tables begin with. The default is `auth`: a user is the map `auth:user:ID`, in the table `auth_user`. */
  prefix?: string;
}

export type NumaxAuth<Options extends BetterAuthOptions = BetterAuthOptions> = Auth<Options> & {
  /**
   * The session of a GET request that opens a live connection, or null. It does not extend the session. When the session is removed,
   * the node repeats the request, so respond with 401 for null.
   */
  liveSession(request: Request): Promise<Auth<Options>['$Infer']['Session'] | null>;
};

/**
 * Better Auth's `betterAuth`, with these defaults. Call it in a handler, because the top level cannot read variables.
 *
 * - `database` is {@link numaxAdapter}. If it fails, the response has the status of that error: 503 without a majority of the voters.
 * - The variables `BETTER_AUTH_SECRET`, `BETTER_AUTH_SECRETS`, `BETTER_AUTH_URL` and `BETTER_AUTH_TRUSTED_ORIGINS` apply. Without a secret
 *   of 32 or more characters, it throws.
 * - Cookies are `Secure`, unless the address is plain HTTP.
 * - The tokens of links are stored hashed, and one-time codes encrypted.
 * - The host hashes passwords, with Argon2id.
 * - Rate limits are on. They use expiring counters and `info.clientAddress()`. Reading a session does not count.
 * - An endpoint waits for its background work.
 * - A request that loses a race for a unique value gets 409 where Better Auth would respond with 500.
 * - The endpoint `/ok` responds with 500 if the policy lacks a table or a column of {@link policyTables}.
 */
export function betterAuth<Options extends BetterAuthOptions>(options: Options, settings?: Settings): NumaxAuth<Options>;

/** Encrypts a text with Better Auth's secret, such as a link for the payload of a job. Pass the options if they have the secret. */
export function encrypt(text: string, options?: Pick<BetterAuthOptions, 'secret' | 'secrets'>): Promise<string>;

/** Reverses {@link encrypt}. It also works after a rotation, while the older secret is listed. */
export function decrypt(encrypted: string, options?: Pick<BetterAuthOptions, 'secret' | 'secrets'>): Promise<string>;

/**
 * The `[tables]` for policy.toml, as TOML. Only the options that shape the schema matter, such as `plugins` and `additionalFields`.
 * It calls nothing of the host, so a script can run it in Node.js.
 */
export function policyTables(options?: BetterAuthOptions, settings?: Settings): string;

/**
 * The database adapter alone, for the option `database` of Better Auth's own `betterAuth`. Prefer {@link betterAuth}, which has the
 * other settings that a module needs.
 *
 * A transaction is one batch. A new unique value, a chosen or serial id, `consumeOne` and `incrementOne` take cluster locks. All
 * other operations work without a majority, and their concurrent writes merge field by field. So does the check of an API key
 * that has no quota. A new password removes its user's rows of `verification`, such as reset links.
 */
export function numaxAdapter(settings?: Settings): (options: BetterAuthOptions) => DBAdapter;
