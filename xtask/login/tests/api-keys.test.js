// Better Auth's plugin for API keys, on the SDK's test nodes.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { apiKey } from '@better-auth/api-key';
import { sql } from '@numax/sdk';
import { ada, call, cluster, logOf, send, start } from './test-nodes.js';

const options = { plugins: [apiKey()] };

async function createKeys(server, ...limits) {
  const { user } = await (await send(server, '/sign-up/email', ada)).json();
  const keys = [];
  for (const limit of limits) keys.push((await (await call(server, 'createApiKey', { body: { userId: user.id, ...limit } })).json()).key);
  return keys;
}

/** `valid`, the code of a refusal, or the status of an error. */
async function check(server, key) {
  const response = await call(server, 'verifyApiKey', { body: { key } });
  return response.ok ? ((await response.json()).error?.code ?? 'valid') : response.status;
}

test('only a key with a quota needs a majority, and it is never called invalid for lack of one', async (t) => {
  logOf(t);
  const [a, b, c] = await cluster(options);
  const [plain, limited, withQuota] = await createKeys(a, { rateLimitEnabled: false }, { rateLimitMax: 1 }, { remaining: 1 });
  await c.cut(a);
  await c.cut(b);
  assert.deepEqual([await check(c, plain), await check(c, limited), await check(c, limited)], ['valid', 'valid', 'RATE_LIMITED']);
  assert.deepEqual([await check(c, withQuota), await check(a, withQuota), await check(b, withQuota)], [503, 'valid', 'USAGE_EXCEEDED']);
});

test('concurrent checks on one node keep the rate limit', async () => {
  const server = start(options, { interleave: true });
  const [key] = await createKeys(server, { rateLimitMax: 3 });
  const results = await Promise.all(Array.from({ length: 6 }, () => check(server, key)));
  assert.equal(results.filter((result) => result === 'valid').length, 3);
});

test('a check that counts nothing writes once a minute', async () => {
  const server = start(options);
  const began = Date.UTC(2030, 0, 1);
  server.at(began);
  const [key] = await createKeys(server, { rateLimitEnabled: false });
  for (const [elapsed, recorded] of [[0, 0], [59_000, 0], [60_000, 60_000]]) {
    server.at(began + elapsed);
    assert.equal(await check(server, key), 'valid');
    assert.deepEqual(await server.turn(() => sql('SELECT lastRequest, updatedAt FROM auth_apikey')), [{ lastRequest: began + recorded, updatedAt: began + recorded }]);
  }
});
