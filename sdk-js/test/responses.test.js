// What a client sees of uncaught errors, rate limits and sessions on a test node.

import assert from 'node:assert/strict';
import test from 'node:test';
import { NumaxError, expiring, follow, live, passwords, sql } from '@numax/sdk';
import { node } from '@numax/sdk/test';

const tables = { notes: { maps: 'note:*', columns: { title: 'text' }, search: ['title'] } };
const search = (text) => sql('SELECT 1 FROM notes_search WHERE notes_search MATCH ?', text);

test('an uncaught error shows no details to the client', async (t) => {
  t.mock.method(console, 'error', () => {});
  for (const [fetch, status, text] of [
    [() => sql('SELECT guest FROM notes WHERE id = ?', 'a'), 500, 'internal error'],
    [() => sql('SELECT id, id FROM notes'), 500, 'internal error'],
    [() => follow(sql.live('SELEC 1')), 500, 'internal error'],
    [() => search('"tea'), 400, 'invalid search text or value'],
    [() => search('e-mail'), 400, 'invalid search text or value'],
    [() => Promise.reject(new NumaxError('unavailable', 'n2 lacks --voter')), 503, 'temporarily unavailable; try again'],
  ]) {
    const response = await node({ default: { fetch } }, { tables }).fetch('/');
    assert.deepEqual([response.status, await response.text(), response.headers.has('retry-after')], [status, `${text}\n`, status === 503]);
  }
});

test('a total includes the increments of concurrent requests', async () => {
  function fetch() {
    const total = expiring('rate').increment(1, { window: 315_360_000_000 });
    passwords.hash('tea');
    return Response.json(total);
  }
  const here = node({ default: { fetch } }, { interleave: true });
  assert.deepEqual(await Promise.all([1, 2, 3].map(async () => (await here.fetch('/')).json())), [1, 2, 3]);
});

test('an expiring value can be rechecked, but not followed', async () => {
  function fetch() {
    live.recheck(expiring('session'));
    assert.throws(() => follow(expiring('session')), /cannot be watched or followed/);
    return new Response();
  }
  assert.equal((await node({ default: { fetch } }).fetch('/')).status, 200);
});
