import assert from 'node:assert/strict';
import test from 'node:test';
import * as numax from '@numax/sdk';
import { node } from '@numax/sdk/test';

const { claims, counter, turn } = numax;
const sold = counter('sold');
const DAY = 86_400_000;

const app = (fetch) => ({ default: { fetch } });

/** Sells one of two seats. */
const shop = app(() => {
  turn.lock('seats');
  if (sold.get() >= 2) return new Response('sold out', { status: 409 });
  sold.increment(1);
  return new Response('sold');
});

async function cluster(options) {
  const [a, b, c] = [node(shop, options), node(shop, options), node(shop, options)];
  for (const [one, other] of [[a, b], [b, c], [a, c]]) await one.sync(other);
  return [a, b, c];
}

const sell = async (here) => (await here.fetch('/', { method: 'POST' })).status;

test('only the majority can lock, and the client learns nothing about the voters', async (t) => {
  t.mock.method(console, 'error', () => {});
  const [a, b, c] = await cluster();
  await c.cut(a);
  await c.cut(b);
  const refused = await c.fetch('/');
  assert.deepEqual([refused.status, await refused.text()], [503, 'temporarily unavailable; try again\n']);
  await assert.rejects(c.turn(() => turn.once('a')), { code: 'unavailable' });
  assert.deepEqual([await sell(a), await sell(b)], [200, 200]);
  await b.cut(a);
  await b.sync(c);
  assert.equal(await sell(c), 409);
});

test('requests that are sent to several nodes at once take the lock one after another', async () => {
  const nodes = await cluster({ interleave: true });
  assert.deepEqual((await Promise.all([...nodes, ...nodes].map(sell))).sort(), [200, 200, 409, 409, 409, 409]);
  for (const here of nodes) assert.equal(await here.turn(() => sold.get()), 2);
});

test('a receipt replicates and follows the clock', async () => {
  const [a, b] = await cluster();
  const once = (here) => here.turn(() => [turn.once('day'), turn.once('minute', { remember: 60_000 })]);
  a.at(0);
  assert.deepEqual(await once(a), [true, true]);
  for (const [time, ...wanted] of [[59_999, false, false], [DAY - 1, false, true], [DAY, true, false]]) {
    b.at(time);
    assert.deepEqual(await once(b), wanted);
  }
});

test('a commit point under a lock stops the guest, also if the handler catches the error', async (t) => {
  const logged = t.mock.method(console, 'error', () => {});
  const outbound = t.mock.method(globalThis, 'fetch', async () => new Response());
  const steps = [
    () => new Promise((resolve) => setTimeout(resolve, 1)),
    () => fetch('http://localhost/'),
    () => numax.fetch('http://localhost/'),
    async () => claims.claim('name', 'ada'),
    (request) => request.arrayBuffer(),
  ];
  for (const commits of [false, true]) {
    for (const step of steps) {
      logged.mock.resetCalls();
      const here = node(app(async (request) => {
        turn.lock('seats');
        sold.increment(1);
        if (commits) turn.commit();
        await step(request).catch(() => {});
        return new Response();
      }));
      const { status } = await here.fetch('/', { method: 'POST', body: new Uint8Array(2 << 20) });
      assert.deepEqual([status, await here.turn(() => sold.get())], commits ? [200, 1] : [500, 0], String(step));
      if (!commits) assert.match(logged.mock.calls[0].arguments[0], /while it held a lock/);
    }
    assert.equal(outbound.mock.callCount(), commits ? 2 : 0);
  }
});

test('lock takes names in any form, and wrong arguments are refused', async () => {
  await node({}).turn(() => {
    turn.lock('a');
    turn.lock(['b', 'c']);
    turn.lock('d', 'e');
    assert.equal(turn.usage(), 5);
    for (const wrong of [() => turn.lock(), () => turn.lock([undefined]), () => turn.once(null), () => turn.once('a', 1000)]) assert.throws(wrong, TypeError);
  });
});
