// `betterAuth` on the SDK's test nodes.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { map, sql } from '@numax/sdk';
import { policyTables } from '@numax/sdk/better-auth';
import { createAuthEndpoint } from 'better-auth/api';
import * as plugins from 'better-auth/plugins';
import { policyFor } from './policy.js';
import { ada, cluster, cookieOf, logOf, send, start } from './test-nodes.js';

test('a rate limit outlasts the instance, and a header does not evade it', async () => {
  const server = start();
  server.at(Date.UTC(2030, 0, 1));
  const attempt = (address) => send(server, '/sign-in/email', ada, { 'x-forwarded-for': address, 'x-numax-client-address': address });
  const responses = [];
  for (const host of [1, 2, 3, 4]) responses.push(await attempt(`10.0.0.${host}`));
  assert.deepEqual(responses.map(({ status }) => status), [401, 401, 401, 429]);
  assert.equal(responses[3].headers.get('x-retry-after'), '10');
  server.at(Date.UTC(2030, 0, 1, 0, 0, 10));
  assert.equal((await attempt('10.0.0.1')).status, 401);
});

test("Better Auth's trusted proxies tell clients apart, and a client cannot name itself", async () => {
  const statuses = async (trustedProxies) => {
    const server = start({ advanced: { ipAddress: { trustedProxies } } });
    server.at(Date.UTC(2030, 0, 1));
    const all = [];
    for (const host of [1, 2, 3, 4]) all.push((await send(server, '/sign-in/email', ada, { 'x-forwarded-for': `10.0.0.${host}` })).status);
    return all;
  };
  assert.deepEqual(await statuses(['127.0.0.1']), [401, 401, 401, 401]);
  assert.deepEqual(await statuses(['192.0.2.1']), [401, 401, 401, 429]);
});

test('reading a session counts only by a rule of the app', async () => {
  for (const [customRules, second] of [[undefined, 200], [{ '/get-*': { window: 10, max: 1 } }, 429]]) {
    const server = start({ rateLimit: { max: 1, customRules } });
    server.at(Date.UTC(2030, 0, 1));
    assert.deepEqual([(await send(server, '/get-session')).status, (await send(server, '/get-session')).status], [200, second]);
  }
});

test('the response waits for background work', async () => {
  const later = createAuthEndpoint('/later', { method: 'GET' }, async ({ context }) => {
    context.runInBackground(new Promise((resolve) => setTimeout(resolve, 5)).then(() => map('auth:work').set('done', 'yes')));
    return {};
  });
  const server = start({ plugins: [{ id: 'later', endpoints: { later } }] });
  assert.equal((await send(server, '/later')).status, 200);
  assert.equal(await server.turn(() => map('auth:work').get('done')?.text()), 'yes');
});

test('the sign-up that loses a race gets 422, and no cookie of its first attempt', async () => {
  let sessions = 0;
  const databaseHooks = { session: { create: { before: async () => void sessions++ } } };
  const server = start({ databaseHooks, rateLimit: { enabled: false }, session: { cookieCache: { enabled: true } } }, { interleave: true });
  const responses = await Promise.all([1, 2].map(() => send(server, '/sign-up/email', ada)));
  assert.equal(sessions, 2);
  assert.deepEqual(responses.map((response) => [response.status, response.headers.getSetCookie().length]).sort(), [[200, 2], [422, 0]]);
});

test('without a majority, a password can change and an address cannot', async (t) => {
  logOf(t);
  const [a, b, c] = await cluster({ user: { changeEmail: { enabled: true, updateEmailWithoutVerification: true } } });
  const cookie = cookieOf(await send(a, '/sign-up/email', ada));
  await c.cut(a);
  await c.cut(b);
  assert.equal((await send(c, '/change-password', { currentPassword: ada.password, newPassword: 'another one' }, cookie)).status, 200);
  const changeOn = async (server) => (await send(server, '/change-email', { newEmail: 'new@example.com' }, cookie)).status;
  assert.deepEqual([await changeOn(c), await changeOn(a), (await send(b, '/sign-up/email', ada)).status], [503, 200, 200]);
});

test('a magic link needs a majority, and then works once', async (t) => {
  logOf(t);
  let link;
  const [a, b, c] = await cluster({ plugins: [plugins.magicLink({ sendMagicLink: ({ url }) => void (link = url) })] });
  await send(a, '/sign-in/magic-link', { email: ada.email });
  await c.cut(a);
  await c.cut(b);
  assert.equal((await c.fetch(link)).status, 503);
  assert.match(cookieOf(await a.fetch(link)).cookie, /session_token/);
  assert.match((await b.fetch(link)).headers.get('location'), /error=INVALID_TOKEN/);
});

test('a node that cannot confirm writes reads a session without extending it', async () => {
  const server = start();
  server.at(Date.UTC(2030, 0, 1));
  const cookie = cookieOf(await send(server, '/sign-up/email', ada));
  server.at(Date.UTC(2030, 0, 3));
  const expiry = async (headers) => (await (await send(server, '/get-session', undefined, { ...cookie, ...headers })).json()).session.expiresAt;
  assert.match(await expiry({ 'numax-read-only': 'true' }), /^2030-01-08/);
  assert.match(await expiry({}), /^2030-01-10/);
});

test('a request that loses a race for a unique value gets 409', async (t) => {
  logOf(t);
  const links = [];
  const magicLink = plugins.magicLink({ sendMagicLink: ({ url }) => void links.push(url) });
  // Each request has looked for its value. The test node runs the other one while this one waits.
  const meet = () => new Promise((resolve) => setTimeout(resolve, 1000));
  const organization = plugins.organization({ organizationHooks: { beforeCreateOrganization: meet } });
  const server = start({ plugins: [magicLink, organization], databaseHooks: { user: { create: { before: meet } } } }, { interleave: true });
  server.at(Date.UTC(2030, 0, 1));
  async function winnerOf(requests, fields) {
    const [winner, loser] = (await Promise.all(requests)).sort((one, other) => one.status - other.status);
    assert.ok(winner.status < 400);
    assert.equal(loser.status, 409);
    assert.match((await loser.json()).message, fields);
    return winner;
  }
  for (const _ of [1, 2]) await send(server, '/sign-in/magic-link', { email: ada.email });
  const cookie = cookieOf(await winnerOf(links.map((link) => server.fetch(link)), /user.email/));
  await winnerOf([1, 2].map(() => send(server, '/organization/create', { name: 'Tea', slug: 'tea' }, cookie)), /organization.slug/);
});

test('/ok fails if the policy lacks a table or a column', async (t) => {
  const log = logOf(t);
  for (const [plugin, missing] of [[plugins.jwt(), /no such table: auth_jwks/], [plugins.username(), /no such column: t.username/]]) {
    assert.equal((await send(start({ plugins: [plugin] }), '/ok')).status, 200);
    assert.equal((await send(start({ plugins: [plugin] }, { policy: policyFor({}) }), '/ok')).status, 500);
    assert.match(log(), missing);
  }
});

test('a node waits for a new session that it does not have yet', async () => {
  const [a, b] = [start(), start({}, { interleave: true })];
  for (const server of [a, b]) server.at(Date.UTC(2030, 0, 1));
  const cookie = cookieOf(await send(a, '/sign-up/email', ada));
  const now = () => b.turn(() => Date.now());
  assert.equal(await (await send(b, '/get-session', undefined, cookie)).json(), null);
  // The clock of a test node moves only while a handler waits.
  assert.equal(await now(), Date.UTC(2030, 0, 1, 0, 0, 2));
  await send(b, '/get-session', undefined, cookie);
  assert.equal(await now(), Date.UTC(2030, 0, 1, 0, 0, 2));
});

test('a sign-out that cannot write does not report success', async (t) => {
  logOf(t);
  const [a, readOnly] = [start(), start({}, { policy: policyFor({}).replace('maps = ["auth:*"]', 'maps.read = ["auth:*"]') })];
  const cookie = cookieOf(await send(a, '/sign-up/email', ada));
  await a.sync(readOnly);
  assert.equal((await send(readOnly, '/sign-out', {}, cookie)).status, 403);
});

test('a missing secret, table or column is named', async (t) => {
  const log = logOf(t);
  assert.equal((await send(start({}, { env: {} }), '/sign-up/email', ada)).status, 500);
  assert.match(log(), /BETTER_AUTH_SECRET is not set/);
  assert.equal((await send(start({ plugins: [plugins.admin()] }, { policy: policyFor({}) }), '/sign-up/email', ada)).status, 500);
  assert.match(log(), /no such column: t.role .*; policy.toml must have the tables that policyTables\(\)/);
});

test('the plugins for user names and organisations work, with their unique fields', async () => {
  const server = start({ plugins: [plugins.username(), plugins.organization(), plugins.twoFactor()], user: { deleteUser: { enabled: true } } });
  const cookie = cookieOf(await send(server, '/sign-up/email', { ...ada, username: 'ada' }));
  assert.equal((await send(server, '/sign-up/email', { ...ada, email: 'bob@example.com', username: 'Ada' })).status, 400);
  assert.equal((await send(server, '/sign-in/username', { username: 'ada', password: ada.password })).status, 200);
  const create = async () => (await send(server, '/organization/create', { name: 'Tea', slug: 'tea' }, cookie)).status;
  assert.deepEqual([await create(), await create()], [200, 400]);
  assert.equal((await send(server, '/delete-user', { password: ada.password }, cookie)).status, 200);
  assert.deepEqual(await server.turn(() => sql('SELECT id FROM auth_member UNION SELECT id FROM auth_session UNION SELECT id FROM auth_user')), []);
});

test('the example has the current tables, and a prefix changes every name', () => {
  assert.ok(readFileSync(new URL('../../../examples/login/policy.toml', import.meta.url), 'utf8').includes(policyTables()));
  assert.equal(policyTables({}, { prefix: 'my-app' }), policyTables().replaceAll('auth_', 'my_app_').replaceAll('auth:', 'my-app:'));
});
