// Signs and checks JSON Web Tokens.

import { env, sql } from '@numax/sdk';
import type { Context, MiddlewareHandler } from 'hono';
import { sign, verify } from 'hono/jwt';
import { ApiError } from './input.ts';

/** `viewer` is the id of the signed-in user, or empty. `passwordVersion` comes from the viewer's token. */
export type App = { Variables: { viewer: string; passwordVersion: string } };

const TOKEN_SECONDS = 7 * 24 * 60 * 60;

export function secret(): string {
  if (!env.JWT_SECRET) throw new Error('JWT_SECRET is not set; start the node with --env JWT_SECRET=…');
  return env.JWT_SECRET;
}

/** Each change of the password sets a new random version, which ends the tokens of other versions. The first version is empty. */
export function passwordVersionOf(user: string): string | undefined {
  return sql<{ version: string }>`SELECT password_version AS version FROM users WHERE id = ${user}`[0]?.version;
}

/** Pass the version that the request has proved. The stored one may have changed since. */
export function issueToken(user: string, passwordVersion: string): Promise<string> {
  return sign({ sub: user, passwordVersion, exp: Math.floor(Date.now() / 1000) + TOKEN_SECONDS }, secret(), 'HS256');
}

export const authenticate: MiddlewareHandler<App> = async (c, next) => {
  const key = secret();
  const token = c.req.header('authorization')?.replace(/^(Token|Bearer) /i, '');
  const payload = token ? await verify(token, key, 'HS256').catch(() => undefined) : { sub: '' };
  if (typeof payload?.sub !== 'string') throw new ApiError(401, 'token', 'is invalid');
  const passwordVersion = String(payload.passwordVersion ?? '');
  const stored = payload.sub ? passwordVersionOf(payload.sub) : undefined;
  if (passwordVersion !== (stored ?? '')) throw new ApiError(401, 'token', 'is for another password');
  // A node that does not have a new user yet still serves the public routes.
  c.set('viewer', stored === undefined ? '' : payload.sub);
  c.set('passwordVersion', passwordVersion);
  await next();
};

export function signedIn(c: Context<App>): string {
  if (!c.var.viewer) throw new ApiError(401, 'token', c.req.header('authorization') ? 'names no user' : 'is missing');
  return c.var.viewer;
}
