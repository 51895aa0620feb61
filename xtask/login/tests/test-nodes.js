// Runs `betterAuth` on the SDK's test nodes. Each request creates its own Better Auth, as a fresh instance does.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { betterAuth } from '@numax/sdk/better-auth';
import { node } from '@numax/sdk/test';
import { SECRET, policyFor } from './policy.js';

const folder = mkdtempSync(join(tmpdir(), 'numax-'));
after(() => rmSync(folder, { recursive: true }));

export const ORIGIN = 'http://localhost';
export const ada = { name: 'Ada', email: 'ada@example.com', password: 'correct horse' };

export function start(more = {}, { policy = policyFor(more), env = { BETTER_AUTH_SECRET: SECRET }, interleave } = {}) {
  const options = { baseURL: ORIGIN, emailAndPassword: { enabled: true }, logger: { disabled: true }, ...more };
  writeFileSync(join(folder, 'policy.toml'), policy);
  async function fetch(request) {
    const auth = betterAuth(options);
    const [, name] = request.url.split('/call/');
    if (!name) return auth.handler(request);
    return auth.api[name](await request.json()).then((result) => Response.json(result), (error) => new Response(error.message, { status: error.statusCode }));
  }
  return node({ default: { fetch } }, { policy: join(folder, 'policy.toml'), env, interleave });
}

export const send = (server, path, body, headers) => server.fetch(`${ORIGIN}/api/auth${path}`, {
  method: body ? 'POST' : 'GET', body: JSON.stringify(body), headers: { origin: ORIGIN, 'content-type': 'application/json', ...headers },
});

/** Calls `auth.api[name]` in a handler. */
export const call = (server, name, input) => server.fetch(`${ORIGIN}/call/${name}`, { method: 'POST', body: JSON.stringify(input) });

export const cookieOf = (response) => ({ cookie: response.headers.getSetCookie().map((line) => line.split(';')[0]).join('; ') });

/** Collects the errors that the test's handlers log. */
export function logOf(t) {
  const lines = [];
  t.mock.method(console, 'error', (...parts) => lines.push(parts.join(' ')));
  return () => lines.join('\n');
}

export async function cluster(options) {
  const nodes = [start(options), start(options), start(options)];
  for (const [one, other] of [[0, 1], [1, 2], [0, 2]]) await nodes[one].sync(nodes[other]);
  return nodes;
}
