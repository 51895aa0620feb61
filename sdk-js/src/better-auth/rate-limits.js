// Better Auth's rate limits, in expiring counters and by the client's real address.

import { expiring } from '../expiring.js';
import { info, turn } from '../others.js';

/** @import { BetterAuthOptions } from 'better-auth' */

/** Better Auth reads the client's address from a header. The handler overwrites this one, so that a client cannot choose its value. */
export const CLIENT_ADDRESS = 'x-numax-client-address';

/** UTF-16 units of a rate limit's key that count. The key contains the request's path, which can be longer than a key may be. */
const MAX_RATE_KEY = 500;

/** Counting is a write, which would make these reads wait for copies on other nodes. They offer nothing to guess. */
const UNCOUNTED = ['/get-session', '/list-sessions', '/ok'];

/**
 * Better Auth counts requests in memory by default, which each new instance would forget.
 * @param {string} prefix
 */
const storage = (prefix) => ({
  /** @type {(key: string, rule: { window: number, max: number }) => Promise<{ allowed: boolean, retryAfter: number | null }>} */
  async consume(key, { window: seconds, max }) {
    const window = Math.ceil(seconds * 1000);
    const total = expiring(`${prefix}:rate:${key.slice(0, MAX_RATE_KEY).toWellFormed()}`).increment(1, { window });
    // The request counts even if the rest of it fails.
    turn.commit();
    return total <= max ? { allowed: true, retryAfter: null } : { allowed: false, retryAfter: Math.ceil((window - (Date.now() % window)) / 1000) };
  },
});

/** @type {(options: BetterAuthOptions, prefix: string) => BetterAuthOptions['rateLimit']} */
export function rateLimitOf({ rateLimit = {} }, prefix) {
  // The first rule that matches applies, so the app's own come first.
  const customRules = { ...rateLimit.customRules };
  for (const path of UNCOUNTED) customRules[path] ??= false;
  return {
    ...rateLimit,
    enabled: rateLimit.enabled ?? true,
    customRules,
    customStorage: rateLimit.customStorage ?? ((rateLimit.storage ?? 'memory') === 'memory' ? storage(prefix) : undefined),
  };
}

/**
 * The request with the header for the client's address. Better Auth's `trustedProxies` needs the whole chain, which it reads from
 * the end.
 * @type {(request: Request, options: BetterAuthOptions) => Request}
 */
export function withClientAddress(request, { advanced }) {
  const headers = new Headers(request.headers);
  const forwarded = advanced?.ipAddress?.trustedProxies?.length ? headers.get('x-forwarded-for') : null;
  const address = info.clientAddress() ?? '';
  headers.set(CLIENT_ADDRESS, forwarded && address ? `${forwarded}, ${address}` : address);
  return new Request(request, { headers });
}
