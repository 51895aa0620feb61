import assert from 'node:assert/strict';
import test from 'node:test';
import { NumaxError, counter, docs, env, id, info, inTurns, json, list, local, map, maps, pnCounter, register, registers, set, turn, watch } from '@numax/sdk';
import { node } from '@numax/sdk/test';
import { refuse } from '../src/errors.js';
import { handler, onPeer } from '../src/on/peer.js';

const fails = (f, code) => assert.throws(f, (e) => (code === TypeError ? e instanceof TypeError : e instanceof NumaxError && e.code === code));

test('what the engine would turn into something else is refused', () => {
  node({});
  for (const by of [-1, 1.5, 2 ** 64, 2n ** 64n, NaN]) fails(() => counter('a').increment(by), 'invalid');
  for (const by of ['1', null, {}]) fails(() => counter('a').increment(by), TypeError);
  for (const text of ['\ud800', 'a\udc00b']) {
    fails(() => counter(text), 'invalid');
    fails(() => set('a').add(text), 'invalid');
    fails(() => register('a').set(text), 'invalid');
  }
  for (const x of [undefined, null, 5, {}, []]) fails(() => register('a').set(x), TypeError);
  fails(() => watch('todos', () => {}), TypeError);
  fails(() => list('a').insert('middle', 'x'), TypeError);
  fails(() => [...map('a').entries({ limit: -1 })], 'invalid');
  assert.equal(counter('a').get(), 0);
});

test('a pnCounter takes negative amounts', () => {
  node({});
  const stock = pnCounter('stock');
  stock.increment(-1);
  stock.increment(-10n);
  stock.decrement(-3);
  assert.equal(stock.get(), -8);
  for (const by of [-1.5, -(2 ** 64), -(2n ** 64n), -Infinity]) fails(() => stock.increment(by), 'invalid');
  fails(() => stock.decrement('-1'), TypeError);
});

test('an invalid argument is a 500 response without details', async (t) => {
  t.mock.method(console, 'error', () => {});
  for (const fetch of [() => counter('a').increment(-1), () => register('a').set(new Uint8Array(2 << 20))]) {
    const response = await node({ default: { fetch } }).fetch('/');
    assert.deepEqual([response.status, await response.text()], [500, 'internal error\n']);
  }
});

test('what is read can say its text and its JSON', () => {
  node({});
  register('a').set(json('text'));
  assert.deepEqual([register('a').get().text(), register('a').get().json()], ['"text"', 'text']);
  register('b').set(Uint8Array.of(104, 105).buffer);
  assert.equal(`${register('b').get()} ${JSON.stringify(register('b').get())}`, 'hi "hi"');
  assert.throws(() => register('b').get().json(), SyntaxError);
  assert.throws(() => json(undefined), TypeError);
  register('c').set('\ufeffa');
  assert.equal(register('c').get().text(), '\ufeffa');
});

test('many values are listed by what their keys begin with', () => {
  node({});
  for (const key of ['a:1', 'a:2', 'b:1']) {
    register(key).set(key);
    map(key).set('f', 'x');
  }
  assert.deepEqual(Array.from(registers('a:'), ([key, value]) => `${key}=${value}`), ['a:1=a:1', 'a:2=a:2']);
  assert.deepEqual([[...maps('a:')], [...maps().keys({ after: 'a:2' })], [...docs()]], [['a:1', 'a:2'], ['b:1'], []]);
  assert.deepEqual([maps('a:').pattern, map('a:').pattern], ['a:*', 'a:']);
});

test('more than a turn holds', () => {
  node({});
  const names = Array.from({ length: 10_100 }, (_, n) => `f${String(n).padStart(5, '0')}`);
  for (const name of inTurns(names)) map('m').set(name, name);
  assert.deepEqual(Array.from(map('m').entries({ limit: 0 }), ([name]) => name), names);
  assert.equal([...map('m').entries({ limit: 10_050, backwards: true })].at(-1)[0], 'f00050');
  assert.equal(map('m').clear(), false);
  map('m').sweep();
  assert.equal(map('m').size(), 0);
  local.set('a', 'x');
  local.sweep({ prefix: 'a' });
  assert.deepEqual([...local], []);
});

test('ids sort by time', () => {
  assert.ok(id(1000) < id(2000) && id(Date.now() - 5) < id() && id() < id(Date.now() + 5));
  assert.notEqual(id(), id());
});

test('nothing reaches the host while the module is built', (t) => {
  refuse('not now');
  t.after(() => refuse(undefined));
  for (const f of [() => env.GREETING, info.name, info.grants, turn.commit, turn.rollback]) assert.throws(f, /not now/);
});

test('a member has a form in JSON', async () => {
  let heard;
  onPeer((peer) => (heard = JSON.stringify(peer)));
  await handler.onPeer({ rttMicros: 5n });
  assert.equal(heard, '{"rttMicros":5}');
});
