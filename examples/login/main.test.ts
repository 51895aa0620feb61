import assert from 'node:assert/strict';
import test from 'node:test';
import { sql } from '@numax/sdk';
import { node } from '@numax/sdk/test';
import * as app from './src/main.ts';

const env = { BETTER_AUTH_SECRET: 'only for tests: 0123456789abcdefghijklmnop' };
const ada = { name: 'Ada', email: 'ada@example.com', password: 'correct horse' };

function post(server: ReturnType<typeof node>, path: string, body: object, cookie = '') {
  const headers = { origin: 'http://localhost', cookie, 'content-type': 'application/json' };
  return server.fetch(`http://localhost/api/auth${path}`, { method: 'POST', headers, body: JSON.stringify(body) });
}

test('a user can write notes until the sign-out', async () => {
  const server = node(app, { env });
  const signedUp = await post(server, '/sign-up/email', ada);
  const cookie = signedUp.headers.getSetCookie()[0].split(';')[0];
  const write = () => server.fetch('http://localhost/api/notes/1', { method: 'PUT', headers: { cookie }, body: 'Buy tea' });
  assert.equal((await write()).status, 204);
  await post(server, '/sign-out', {}, cookie);
  assert.equal((await write()).status, 401);
});

test('a node that is cut off adds, changes and deletes notes', async () => {
  const [a, b] = [node(app, { env }), node(app, { env })];
  await a.sync(b);
  const cookie = (await post(a, '/sign-up/email', ada)).headers.getSetCookie()[0].split(';')[0];
  await a.cut(b);
  const send = (method: string, id: string, body?: string) => b.fetch(`http://localhost/api/notes/${id}`, { method, headers: { cookie }, body });
  await send('PUT', '1', 'Buy tea');
  await send('PUT', '2', 'Buy milk');
  await send('PUT', '1', 'Buy green tea');
  await send('DELETE', '2');
  await a.sync(b);
  assert.deepEqual(await a.turn(() => sql`SELECT id, text FROM notes`), [{ id: '1', text: 'Buy green tea' }]);
});

test('an address has one account, and gets one e-mail', async () => {
  const server = node(app, { env });
  assert.equal((await post(server, '/sign-up/email', ada)).status, 200);
  assert.equal((await post(server, '/sign-up/email', ada)).status, 422);
  assert.equal(server.jobs('mail').length, 1);
});

test('the job for a reset link does not reveal the link', async (t) => {
  const log = t.mock.method(console, 'log', () => {});
  const server = node(app, { env });
  await post(server, '/sign-up/email', ada);
  await post(server, '/request-password-reset', { email: ada.email });
  const stored = JSON.stringify(server.jobs('mail'));
  await server.runJobs();
  const [, token] = /reset-password\/(\w+)/.exec(log.mock.calls.map((call) => call.arguments).join()) ?? [];
  assert.ok(!stored.includes(token));
  assert.equal((await post(server, '/reset-password', { token, newPassword: 'another horse' })).status, 200);
});
