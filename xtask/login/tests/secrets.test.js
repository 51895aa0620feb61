// The secret, the cookies and the stored tokens of `betterAuth`, on the SDK's test nodes.

import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { test } from 'node:test';
import { sql } from '@numax/sdk';
import { decrypt, encrypt } from '@numax/sdk/better-auth';
import { emailOTP } from 'better-auth/plugins';
import { SECRET } from './policy.js';
import { ada, cluster, cookieOf, logOf, send, start } from './test-nodes.js';

const NEW_SECRET = `new-${SECRET}`;

const storedTokens = (server) => server.turn(() => sql('SELECT identifier, value FROM auth_verification'));

test('the secret in use must be long, and an older one need not be', async (t) => {
  const log = logOf(t);
  const refused = [
    [{}, { BETTER_AUTH_SECRET: 'x'.repeat(31) }, /BETTER_AUTH_SECRET is too short/],
    [{ secret: 'short' }, { BETTER_AUTH_SECRET: SECRET }, /the option `secret` is too short/],
    [{}, { BETTER_AUTH_SECRET: SECRET, BETTER_AUTH_SECRETS: `2:short,1:${SECRET}` }, /the first entry of BETTER_AUTH_SECRETS is too short/],
    [{}, { BETTER_AUTH_SECRETS: SECRET }, /entry 1 of BETTER_AUTH_SECRETS must have the form/],
  ];
  for (const [options, env, message] of refused) {
    assert.equal((await send(start(options, { env }), '/sign-up/email', ada)).status, 500);
    assert.match(log(), message);
  }
  const env = { BETTER_AUTH_SECRET: 'short', BETTER_AUTH_SECRETS: `2:${NEW_SECRET}, 1:short` };
  const { cookie } = cookieOf(await send(start({}, { env }), '/sign-up/email', ada));
  const [token, signature] = decodeURIComponent(cookie.slice(cookie.indexOf('=') + 1)).split('.');
  assert.equal(signature, createHmac('sha256', NEW_SECRET).update(token).digest('base64'));
});

test('the variable adds trusted origins to those of the options', async () => {
  const env = { BETTER_AUTH_SECRET: SECRET, BETTER_AUTH_TRUSTED_ORIGINS: 'https://a.example, https://b.example' };
  for (const trustedOrigins of [['https://c.example'], () => ['https://c.example']]) {
    const server = start({ trustedOrigins, rateLimit: { enabled: false } }, { env });
    const statuses = [];
    for (const name of 'abcd') statuses.push((await send(server, '/sign-in/email', ada, { origin: `https://${name}.example`, cookie: 'a=b' })).status);
    assert.deepEqual(statuses, [401, 401, 401, 403]);
  }
});

test('cookies are Secure unless the address is plain HTTP', async () => {
  const allowedHosts = ['shop.example'];
  const cases = [
    [{ baseURL: { allowedHosts } }, 'https', {}, true],
    [{ baseURL: { allowedHosts } }, 'http', { origin: 'https://shop.example' }, true],
    [{ baseURL: { allowedHosts, protocol: 'auto' } }, 'http', {}, false],
    [{ baseURL: { allowedHosts, protocol: 'http' } }, 'http', {}, false],
    [{ baseURL: undefined }, 'https', {}, true],
    [{ baseURL: undefined }, 'http', { 'x-forwarded-proto': 'https' }, true],
    [{ baseURL: undefined }, 'http', {}, false],
    [{ baseURL: 'https://shop.example' }, 'http', {}, true],
    [{ baseURL: undefined, advanced: { useSecureCookies: false } }, 'https', {}, false],
  ];
  for (const [options, protocol, headers, isSecure] of cases) {
    const init = { method: 'POST', headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(ada) };
    const [cookie] = (await start(options).fetch(`${protocol}://shop.example/api/auth/sign-up/email`, init)).headers.getSetCookie();
    assert.equal(/; Secure/.test(cookie), isSecure, JSON.stringify([options, protocol, headers]));
  }
});

test('a stored reset token is of no use, and a new password ends the older links', async () => {
  const tokens = [];
  const emailAndPassword = { enabled: true, sendResetPassword: async ({ token }) => void tokens.push(token) };
  const [a, b] = await cluster({ emailAndPassword, rateLimit: { enabled: false } });
  const bob = { ...ada, email: 'bob@example.com' };
  const cookie = cookieOf(await send(a, '/sign-up/email', ada));
  await send(a, '/sign-up/email', bob);
  const request = ({ email }) => send(a, '/request-password-reset', { email }).then(() => tokens.at(-1));
  const reset = async (server, token) => (await send(server, '/reset-password', { token, newPassword: ada.password })).status;
  const [older, newer, ofBob] = [await request(ada), await request(ada), await request(bob)];

  const stored = await storedTokens(a);
  assert.equal(stored.length, 3);
  assert.doesNotMatch(JSON.stringify(stored), new RegExp(tokens.join('|')));
  for (const { identifier } of stored) assert.equal(await reset(a, identifier), 400);

  assert.deepEqual([await reset(a, newer), await reset(b, older)], [200, 400]);
  const beforeChange = await request(ada);
  assert.equal((await send(a, '/change-password', { currentPassword: ada.password, newPassword: 'another one' }, cookie)).status, 200);
  assert.deepEqual([await reset(b, beforeChange), await reset(b, ofBob)], [400, 200]);
});

test('a one-time code is stored encrypted, also after a wrong guess', async () => {
  const plugins = [emailOTP({ generateOTP: () => 'the-code', sendVerificationOTP: async () => {} })];
  const server = start({ plugins });
  await send(server, '/sign-up/email', ada);
  await send(server, '/email-otp/request-password-reset', { email: ada.email });
  for (const [otp, status] of [['a-guess', 400], ['the-code', 200]]) {
    assert.match((await storedTokens(server))[0].value, /^encrypted [0-9a-f]+$/);
    assert.equal((await send(server, '/email-otp/reset-password', { email: ada.email, otp, password: 'another one' })).status, status);
  }
});

test('an encrypted text opens after a rotation, and not with another secret', async () => {
  const turn = (env, f) => start({}, { env }).turn(f);
  const encrypted = await turn({ BETTER_AUTH_SECRET: SECRET }, () => encrypt('a link'));
  assert.equal(await turn({ BETTER_AUTH_SECRET: SECRET, BETTER_AUTH_SECRETS: `1:${NEW_SECRET}` }, () => decrypt(encrypted)), 'a link');
  await assert.rejects(turn({ BETTER_AUTH_SECRET: NEW_SECRET }, () => decrypt(encrypted)), /cannot decrypt/);
});
