// The limits, the settings and the clock of a test node.

import assert from 'node:assert/strict';
import test from 'node:test';
import { env, follow, id, info, inTurns, map, turn } from '@numax/sdk';
import { node } from '@numax/sdk/test';

const serving = (fetch, options) => node({ default: { fetch } }, options);
const numbers = (count) => Array(count).keys();

test('inTurns commits before a turn is full', async () => {
  const large = new Uint8Array(1 << 20);
  await node({}).turn(() => {
    for (const n of inTurns(numbers(150))) turn.lockHere(`${n}`);
    for (const n of inTurns(numbers(5))) map('m').set(`${n}`, large);
    turn.rollback();
  });
  assert.ok(map('m').contains('0'), 'the first turn is committed');
});

test('a request has the limits of a real node', async () => {
  const echo = async (request) => new Response(`${(await request.arrayBuffer()).byteLength} ${request.headers.get('content-length')}`);
  const post = (here, size) => here.fetch('/', { method: 'POST', body: new Uint8Array(size) });
  assert.equal(await (await post(serving(echo), 16 << 20)).text(), '16777216 16777216');
  assert.equal((await post(serving(echo), (16 << 20) + 1)).status, 413);
  assert.equal((await post(serving(echo, { maxBody: 10 }), 11)).status, 413);
  assert.equal((await serving(echo).fetch('/', { headers: { cookie: 'a'.repeat(64 << 10) } })).status, 431);
});

test('a connection follows at most 100 names, in a GET request', async (t) => {
  t.mock.method(console, 'error', () => {});
  const here = serving(({ url }) => {
    for (const n of numbers(Number(url.split('/').at(-1)))) follow(map(`${n}`));
    return new Response();
  });
  const responses = [await here.fetch('/100'), await here.fetch('/101'), await here.fetch('/1', { method: 'POST' })];
  assert.deepEqual(responses.map(({ status }) => status), [200, 500, 500]);
});

test('each node has its own settings', async () => {
  const [a, b] = ['a', 'b'].map((NAME) => serving((_, given) => Response.json([given.NAME, { ...env }]), { env: { NAME } }));
  assert.deepEqual([await (await a.fetch('/')).json(), await (await b.fetch('/')).json()], [['a', { NAME: 'a' }], ['b', { NAME: 'b' }]]);
  assert.throws(() => node({}, { interleaved: true }), /no option interleaved/);
});

test('the client has an address during a request', async () => {
  const here = serving(() => new Response(info.clientAddress()));
  assert.deepEqual([await (await here.fetch('/')).text(), await here.turn(info.clientAddress)], ['127.0.0.1', undefined]);
});

test("at() moves the handler's clock, and not the test's", async () => {
  const then = new Date('2130-06-01');
  const here = serving(async () => {
    const start = [new Date(), Date.now(), Date(), id().slice(0, 12), new Intl.DateTimeFormat('en', { year: 'numeric' }).format()];
    await new Promise((resolve) => setTimeout(resolve, 5));
    return Response.json([...start, Date.now() - then, new Date(0), new Date().constructor === Date]);
  });
  here.at(then);
  const response = here.fetch('/');
  assert.ok(new Date() < then && (await node({}).turn(Date.now)) < then);
  assert.deepEqual(await (await response).json(), [then.toJSON(), +then, String(then), id(then), '2130', 5, new Date(0).toJSON(), true]);
  const before = await here.turn(() => performance.now());
  here.at(+then + 3_600_005);
  here.at(then);
  assert.ok((await here.turn(() => performance.now())) >= before + 3_600_000);
  assert.throws(() => here.at(new Date('soon')), TypeError);
});

test('ids increase while the clock stands still, and start afresh when it is set back', async () => {
  const here = node({});
  here.at(5000);
  const ids = await here.turn(() => Array.from(numbers(66_000), () => id()));
  assert.ok(ids.every((one, n) => /^[0-9a-f]{32}$/.test(one) && (n === 0 || ids[n - 1] < one)));
  assert.deepEqual([ids[0].slice(0, 12), ids[0][12] < '8', ids.at(-1) > id(5001)], [id(5000), true, true]);
  assert.equal(new Set(ids.map((one) => one.slice(16))).size, ids.length);
  here.at(1000);
  assert.equal((await here.turn(id)).slice(0, 12), id(1000));
});

test('ids increase when the real clock goes back', (t) => {
  const first = id();
  t.mock.method(Date, 'now', () => 1000);
  assert.ok(first < id());
});
