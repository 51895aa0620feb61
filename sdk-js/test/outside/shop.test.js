import assert from 'node:assert/strict';
import test from 'node:test';
import { counter, list, map, pnCounter, register } from '@numax/sdk';
import { node } from '@numax/sdk/test';
import * as shop from './shop.js';

const { heard } = shop;
const post = (body) => ({ method: 'POST', body: JSON.stringify(body) });

test('JSON, streams and settings', async () => {
  process.env.GREETING = 'Hi';
  const { fetch } = node(shop);
  assert.equal(await (await fetch('/')).text(), 'Hi');
  assert.equal((await fetch('/todos/1', { method: 'PUT', body: '{"title":"tea","done":false}' })).status, 204);
  assert.deepEqual(await (await fetch('/todos')).json(), { 1: { title: 'tea', done: false } });
  assert.equal(await (await fetch('/export')).text(), '1 {"title":"tea","done":false}\n');
  assert.equal((await fetch('/events')).status, 200);
});

test('a transfer never does half', async () => {
  const { fetch } = node(shop);
  pnCounter('a').increment(5);
  const pay = (amount) => fetch('/transfer', post({ source: 'a', target: 'b', amount }));
  assert.equal((await pay(3)).status, 204);
  const refused = await pay(3);
  assert.deepEqual([refused.status, await refused.text()], [409, 'not enough\n']);
  assert.deepEqual([pnCounter('a').get(), pnCounter('b').get()], [2, 3]);
});

test('an answer of 500 and more takes back what was written, others keep it', async () => {
  const { fetch } = node(shop);
  for (const [how, status, tries] of [['error', 500, 0], ['500', 500, 0], ['503', 503, 0], ['object', 500, 0], ['401', 401, 1]]) {
    assert.equal((await fetch(`/fail/${how}`, { method: 'POST' })).status, status, how);
    assert.equal(counter('tries').get(), tries, how);
  }
  assert.equal(register('a').get(), undefined);
});

test('registered functions hear of time, changes, messages and members', async () => {
  const here = node(shop);
  heard.length = 0;
  await here.tick();
  await here.tick();
  assert.deepEqual([heard.splice(0), counter('ticks').get()], [['tick', 'morning', 'tick', 'morning'], 2]);
  await here.fetch('/todos/1', { method: 'PUT', body: '{}' });
  await here.fetch('/order', { method: 'POST' });
  await here.fetch('/order?status=500', { method: 'POST' });
  assert.deepEqual(heard.splice(0), ['todos 1 here', 'orders.new tea']);
  await here.run();
  await here.shutdown();
  assert.deepEqual(Array.from(list('log'), ([, value]) => value.text()), ['begin', 'run', 'end']);
});

test('two nodes agree when they see each other again', async () => {
  const [a, b] = [node(shop), node(shop)];
  const put = (where, id, title) => where.fetch(`/todos/${id}`, { method: 'PUT', body: JSON.stringify({ title }) });
  const titles = async (where) => Object.values(await (await where.fetch('/todos')).json()).map(({ title }) => title);
  await a.sync(b);
  heard.length = 0;
  await put(a, 1, 'tea');
  assert.deepEqual(heard.splice(0), ['todos 1 here', 'todos 1 there']);
  assert.deepEqual(await titles(b), ['tea']);
  await a.cut(b);
  a.at(1_000);
  b.at(Date.now() + 60_000);
  await put(a, 2, 'milk');
  await put(a, 1, 'earlier');
  await put(b, 1, 'later');
  assert.deepEqual([await titles(a), await titles(b)], [['earlier', 'milk'], ['later']]);
  await a.sync(b);
  assert.deepEqual([await titles(a), await titles(b)], [['later', 'milk'], ['later', 'milk']]);
  assert.equal(map('todos').size(), 2);
});
