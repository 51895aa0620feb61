// The limits, the settings and the clock of a test node.

import assert from 'node:assert/strict';
import test from 'node:test';
import { counter, doc, env, follow, id, info, inTurns, map, publish, turn } from '@numax/sdk';
import { node } from '@numax/sdk/test';

const serving = (fetch, options) => node({ default: { fetch } }, options);
const numbers = (count) => Array(count).keys();
const MIB = new Uint8Array(1 << 20);

/** A write for each limit of a turn, and how many of them fit. */
const WRITES = [
  [(n) => turn.lockHere(`${n}`), 100],
  [(n) => map('m').set(`${n}`, ''), 10_000],
  [(n) => map('m').set(`${n}`, MIB), 3],
  // Each operation takes 45 bytes beside its key, field and value.
  [(n) => map('m').set(`${1000 + n}`, MIB.subarray(0, 974)), 4096],
  [() => publish('a', ''), 1000],
  [() => publish('a', MIB.subarray(0, 64 << 10)), 16],
  [(n) => doc(`${n}`).text().set('a'), 1000],
];

test('a turn has the limits of a real node', async () => {
  for (const [write, fitting] of WRITES) {
    await node({}).turn(() => {
      for (const n of numbers(fitting)) write(n);
      assert.throws(() => write(fitting), { code: 'invalid' }, String(write));
      turn.commit();
      write(fitting);
    });
  }
});

test('a lock counts once, and outlives a rollback', () =>
  node({}).turn(() => {
    for (const n of numbers(300)) turn.lockHere(`${n % 100}`);
    turn.rollback();
    assert.throws(() => turn.lockHere('one more'), { detail: 'more than 100 locks in one turn' });
  }));

test('inTurns stays within every limit', async () => {
  for (const [write, fitting] of WRITES) {
    const perItem = Math.ceil(fitting / 400);
    await node({}).turn(() => {
      for (const item of inTurns(numbers(Math.ceil((fitting + 1) / perItem)))) for (const n of numbers(perItem)) write(item * perItem + n);
      turn.rollback();
    });
  }
  assert.ok(doc('0').text().get(), 'the first turn is committed');
});

test('a topic is checked', () => {
  node({});
  for (const topic of ['', 'a..b', 'a.*', 'a b', 'a'.repeat(256)]) assert.throws(() => publish(topic, ''), { code: 'invalid' }, topic);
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

test('a limit of 0 means no limit', () => {
  node({});
  for (const n of inTurns(numbers(10_001))) map('m').set(`${n}`, '');
  assert.equal([...map('m').entries({ limit: 0 })].length, 10_001);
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

test('a counter is one operation, however often it grows', () =>
  node({}).turn(() => {
    for (const _ of numbers(10_001)) counter('c').increment();
    assert.equal(counter('c').get(), 10_001);
  }));
