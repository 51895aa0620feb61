// The adapter on three real nodes.

import assert from 'node:assert/strict';
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { Cluster, home, numax, withLogs } from '../../browser/tests/nodes.js';
import { eventually } from '../../browser/tests/wait.js';
import { cases, options } from './adapter-cases.js';
import { SECRET, policyFor } from './policy.js';

const cluster = new Cluster();

/** Sends JSON to the node `number` modulo 3. */
async function send(number, path, body, cookie = '') {
  const origin = cluster.urls[number % 3];
  const headers = { origin, cookie, 'content-type': 'application/json' };
  const response = await fetch(origin + path, { method: body ? 'POST' : 'GET', headers, body: JSON.stringify(body) });
  const cookies = response.headers.getSetCookie().filter((line) => !line.startsWith('numax-batch='));
  return { status: response.status, text: await response.text(), cookie: cookies.map((line) => line.split(';')[0]).join('; ') };
}

/** A 503 has no effect, and a slow machine can cause one, so this sends the request again. */
async function post(...request) {
  let response;
  await eventually(async () => assert.notEqual((response = await send(...request)).status, 503));
  return response;
}

const race = (count, path, body) => Promise.all(Array.from({ length: count }, (_, number) => post(number, path, body)));
const statuses = (responses) => responses.map(({ status }) => status).sort();
const call = async (number, body) => JSON.parse((await post(number, '/', body)).text);
const everywhere = (check) => Promise.all([0, 1, 2].map((number) => eventually(() => check(number))));
const allCount = (model, where, expected) => everywhere(async (number) => assert.equal(await call(number, { call: 'count', model, where }), expected));
const person = (name) => ({ name, email: `${name}@example.com`, password: 'correct horse' });

before(withLogs(async () => {
  // With numax.toml above it, the build keeps its copy of the SDK outside the project, where no package is installed.
  const project = join(home, 'workspace/adapter');
  mkdirSync(project, { recursive: true });
  writeFileSync(join(home, 'workspace/numax.toml'), '');
  cpSync(new URL('adapter-cases.js', import.meta.url), join(project, 'main.js'));
  symlinkSync(new URL('../node_modules', import.meta.url), join(project, 'node_modules'));
  writeFileSync(join(project, 'policy.toml'), policyFor(options));
  const voters = ['a', 'b', 'c'].flatMap((name) => ['--voter', name]);
  await cluster.start(project, (name) => ['--node-name', name, ...voters, '--env', `BETTER_AUTH_SECRET=${SECRET}`]);
  assert.equal((await post(0, '/', { call: 'create', model: 'order', data: { code: 'a majority is up' } })).status, 200);
}));

for (const name of Object.keys(cases)) test(name, withLogs(async () => assert.equal((await post(0, '/', { name })).text, 'passed')));

test('of six sign-ups with one address, one succeeds, and only it gets a cookie', withLogs(async () => {
  const responses = await race(6, '/api/auth/sign-up/email', person('ada'));
  assert.deepEqual(responses.map(({ status, cookie }) => [status, cookie !== '']).sort(), [[200, true], ...Array(5).fill([422, false])]);
  for (const model of ['user', 'account', 'session']) await allCount(model, [], 1);
  assert.match((await call(0, { call: 'findMany', model: 'account' }))[0].password, /^\$argon2id\$/);
}));

for (const inTransaction of [false, true]) {
  test(`locked operations count once across nodes, ${inTransaction ? 'in' : 'outside'} a transaction`, withLogs(async () => {
    const id = `chosen-${inTransaction}`;
    const row = { model: 'order', where: [{ field: 'id', value: id }], inTransaction };
    const succeeded = (responses) => responses.filter(({ status, text }) => status === 200 && text !== 'null').length;
    assert.deepEqual(statuses(await race(3, '/', { ...row, call: 'create', data: { code: id } })), [200, 409, 409]);
    assert.deepEqual(statuses(await race(3, '/', { ...row, call: 'create', data: { id, left: 4 }, forceAllowId: true })), [200, 409, 409]);
    const guard = [...row.where, { field: 'left', operator: 'gt', value: 0 }];
    assert.equal(succeeded(await race(6, '/', { ...row, call: 'incrementOne', where: guard, increment: { left: -1 } })), 4);
    assert.equal(succeeded(await race(6, '/', { ...row, call: 'consumeOne' })), 1);
  }));
}

test("a node without a majority counts an API key's rate exactly", withLogs(async () => {
  const { id } = await call(0, { call: 'create', model: 'apikey', data: { key: 'hash', requestCount: 0 } });
  const where = [{ field: 'id', value: id }, { field: 'requestCount', operator: 'lt', value: 8 }];
  const count = () => call(0, { call: 'incrementOne', model: 'apikey', where, increment: { requestCount: 1 } });
  await cluster.partitioned(async () => {
    const rows = await Promise.all(Array.from({ length: 12 }, count));
    assert.deepEqual(rows.flatMap((row) => row?.requestCount ?? []).sort(), [1, 2, 3, 4, 5, 6, 7, 8]);
  });
  await allCount('apikey', [{ field: 'requestCount', value: 8 }], 1);
}));

test('without a majority, sign-up gets 503, and a refresh does not undo a sign-out', withLogs(async () => {
  const { cookie, text } = await post(0, '/api/auth/sign-up/email', person('bob'));
  const where = [{ field: 'token', value: JSON.parse(text).token }];
  await allCount('session', where, 1);
  const { id } = await call(0, { call: 'findOne', model: 'session', where });
  const user = async (number) => JSON.parse((await send(number, '/api/auth/get-session', undefined, cookie)).text)?.user.name;
  await cluster.partitioned(async () => {
    const refused = await send(0, '/api/auth/sign-up/email', person('eve'));
    assert.deepEqual([refused.status, refused.cookie, JSON.parse(refused.text).code], [503, '', 'UNAVAILABLE']);
    assert.equal((await send(0, '/api/auth/sign-in/email', person('bob'))).status, 200);
    assert.equal((await send(0, '/api/auth/sign-in/email', { ...person('bob'), password: 'wrong password' })).status, 401);
    assert.equal((await send(0, '/api/auth/sign-out', {}, cookie)).status, 200);
    assert.deepEqual([await user(0), await user(1)], [undefined, 'bob']);
    assert.equal((await call(1, { call: 'update', model: 'session', where, update: { expiresAt: '2099-01-01' } })).id, id);
  });
  const stored = async (data) => JSON.stringify(JSON.parse(await numax('sql', 'adapter', '--data', data, '--json', `SELECT expiresAt FROM auth_session WHERE id = '${id}'`)));
  const refreshed = new RegExp(String(Date.parse('2099-01-01')));
  await everywhere(async (number) => {
    assert.match(await stored('abc'[number]), refreshed);
    assert.equal(await user(number), undefined);
    assert.equal(await call(number, { call: 'findOne', model: 'session', where: [{ field: 'id', value: id }] }), null);
  });
  // The next removal clears what the refresh has left.
  await call(0, { call: 'deleteMany', model: 'session', where: [] });
  assert.doesNotMatch(await stored('a'), refreshed);
  assert.equal((await post(1, '/api/auth/sign-up/email', person('eve'))).status, 200);
}));
