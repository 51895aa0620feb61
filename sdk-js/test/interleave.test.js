// Turns and concurrent requests on a test node.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import test from 'node:test';
import { counter, fetch as sdkFetch, list, map, passwords, pnCounter, register, turn, watch } from '@numax/sdk';
import { node } from '@numax/sdk/test';

const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));
const users = map('users');
const serving = (fetch, options) => node({ default: { fetch } }, options);
const thrice = (here, init) => Promise.all(['/a', '/b', '/c'].map((path) => here.fetch(path, init)));

/** The statuses of three sign-ups of one name, which run `before` and `after` around their check. */
async function signUps({ before, after }, options = { interleave: true }) {
  async function fetch(request) {
    await before?.(request);
    if (users.contains('ada')) return new Response(null, { status: 409 });
    await after?.(request);
    users.set('ada', passwords.hash('secret'));
    return new Response(null, { status: 201 });
  }
  return (await thrice(serving(fetch, options), { method: 'POST', body: '{}' })).map(({ status }) => status);
}

const [RACE, ONE] = [[201, 201, 201], [201, 409, 409]];
const lock = () => turn.lockHere('ada');
const digest = () => crypto.subtle.digest('SHA-256', new Uint8Array(1));

test('requests run one after another by default', async () => {
  assert.deepEqual(await signUps({ after: () => sleep(5) }, {}), ONE);
});

test('a check without its lock is a race', async () => {
  assert.deepEqual(await signUps({}), RACE);
  // The second request waits for the lock, so the third one sees the first.
  assert.deepEqual(await signUps({ after: lock }), [201, 201, 409]);
  assert.deepEqual(await signUps({ before: ({ url }) => turn.lockHere(url) }), RACE);
  assert.deepEqual(await signUps({ before: () => sleep(5) }), RACE);
  assert.deepEqual(await signUps({ after: () => sleep(5) }), RACE);
});

test('a lock holds through whatever ends no turn', async () => {
  const withTimeout = async () => {
    const timer = setTimeout(assert.fail, 60_000);
    await digest();
    clearTimeout(timer);
  };
  for (const after of [undefined, (request) => request.json(), digest, withTimeout, () => new Blob(['a']).text(), turn.rollback]) {
    assert.deepEqual(await signUps({ before: lock, after }), ONE);
  }
  assert.deepEqual(await signUps({ before: () => sleep(5).then(lock) }), ONE);
});

test('a wait under a lock stops each request', async (t) => {
  t.mock.method(console, 'error', () => {});
  t.mock.method(console, 'warn', () => {});
  assert.deepEqual(await signUps({ before: lock, after: () => sleep(5) }), [500, 500, 500]);
});

test('a fetch lets the other requests run, also when it is mocked', async (t) => {
  const held = [];
  const server = createServer((_, response) => held.push(response) === 3 && held.splice(0).forEach((one) => one.end('ok')));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${server.address().port}/`;
  for (const send of [fetch, sdkFetch]) {
    const after = async () => assert.deepEqual(await send(url).then(async (response) => [response.url, await response.text()]), [url, 'ok']);
    assert.deepEqual(await signUps({ after }), RACE);
  }
  t.mock.method(globalThis, 'fetch', async () => new Response());
  assert.deepEqual(await signUps({ after: () => fetch(url) }), RACE);
  assert.equal(fetch.mock.callCount(), 3);
});

test('concurrent writes merge, and only a read-modify-write loses one', async () => {
  const heard = [];
  watch(list('paths'), (changes) => heard.push(...changes.flatMap(({ entries }) => entries)));
  function fetch({ url }) {
    counter('visits').increment(2);
    pnCounter('stock').decrement();
    register('count').set(String(Number(register('count').get() ?? 0) + 1));
    list('paths').insert('last', url.at(-1));
    counter('visits').increment();
    return new Response();
  }
  await thrice(serving(fetch, { interleave: true }));
  assert.deepEqual([counter('visits').get(), pnCounter('stock').get(), register('count').get().text()], [9, -3, '1']);
  assert.deepEqual(Array.from(list('paths'), ([, path]) => path.text()).sort(), ['a', 'b', 'c']);
  assert.equal(heard.length, 3);
});

test('a failed request rolls back its own writes only', async () => {
  function fetch({ url }) {
    counter('visits').increment();
    turn.lockHere('all');
    users.set(url.at(-1), '');
    return new Response(null, { status: url.endsWith('b') ? 500 : 200 });
  }
  await thrice(serving(fetch, { interleave: true }));
  assert.deepEqual([counter('visits').get(), Array.from(users, ([name]) => name)], [2, ['a', 'c']]);
});

test('a request sees what was committed while it waited', async () => {
  async function fetch({ url }) {
    if (url.endsWith('a')) while (!users.contains('c')) await sleep(0);
    else await sleep(url.endsWith('b') ? 20 : 10);
    users.set(url.at(-1), '');
    return new Response(String(users.size()));
  }
  const responses = await thrice(serving(fetch, { interleave: true }));
  assert.deepEqual(await Promise.all(responses.map((response) => response.text())), ['2', '3', '1']);
});

test('a timer and a large body commit, and a small body does not', async (t) => {
  t.mock.method(console, 'error', () => {});
  for (const [wait, size, kept] of [[() => sleep(1), 0, 1], [(r) => r.text(), 1 << 20, 0], [(r) => r.text(), (1 << 20) + 1, 1], [digest, 0, 0]]) {
    const here = serving(async (request) => {
      counter('tries').increment();
      await wait(request);
      counter('tries').increment();
      throw new Error('as told');
    });
    assert.equal((await here.fetch('/', { method: 'POST', body: new Uint8Array(size) })).status, 500);
    assert.equal(counter('tries').get(), kept);
  }
});

test("the test runner's mock timers drive a handler", async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const response = serving(() => sleep(60_000).then(() => new Response('late'))).fetch('/');
  await new Promise(setImmediate);
  t.mock.timers.tick(60_000);
  assert.equal(await (await response).text(), 'late');
});
