// What one node and the table of calls do not show.

import assert from 'node:assert/strict';
import test from 'node:test';
import { counter, doc, every, follow, list, local, map, publish, register, set, subscribe, watch } from '@numax/sdk';
import { node } from '@numax/sdk/test';

const heard = [];
watch(set('relay'), (changes) => {
  heard.push(...changes.map(({ entries, remote }) => `${entries} ${remote}`));
  publish('relay', '');
});
subscribe('relay', () => counter('relayed').increment());
every(1000, () => set('relay').add('tick'));

async function pair(module = {}) {
  const [a, b] = [node(module), node(module)];
  await a.sync(b);
  heard.length = 0;
  return [a, b];
}

test('what handlers write and publish goes on', async () => {
  const [a, b] = await pair();
  await a.turn(() => [set('relay').add('look at'), local.set('mine', '')]);
  assert.deepEqual(heard, ['look at false', 'look at true']);
  assert.deepEqual([counter('relayed').get(), local.contains('mine')], [4, true]);
  assert.equal(await b.turn(() => local.contains('mine')), false);
  assert.throws(() => publish('relay', new Uint8Array(65537)), { code: 'invalid' });
});

test('an instance does not hear of what it wrote', async () => {
  const [a] = await pair();
  await a.tick();
  assert.deepEqual(heard, ['tick true']);
});

test('a module begins before it hears of anything', async () => {
  await pair({ init: () => counter('begun').increment() });
  assert.equal(counter('begun').get(), 2);
});

test('what was written apart merges', async () => {
  const [[a, b], text] = [await pair(), doc('d').text()];
  const [gone] = await a.turn(() => [list('l').insert('last', ''), map('m').set('f', 'old'), text.set('<>')]);
  await a.cut(b);
  await a.turn(() => [list('l').remove(gone), map('m').set('f', 'new'), register('r').set('chosen')]);
  await b.turn(() => [list('l').move(gone, 'first'), map('m').remove('f'), register('r').setDefault('default')]);
  for (const [where, now] of [[a, '<a>'], [b, '<x>'], [a, '<ab>'], [b, '<xy>']]) await where.turn(() => text.set(now));
  await a.sync(b);
  for (const where of [a, b]) {
    const seen = await where.turn(() => `${list('l').size()} ${map('m').get('f')} ${register('r').get()} ${text}`);
    assert.match(seen, /^0 new chosen <(abxy|xyab)>$/);
  }
});

test('bytes are copied on their way in and out', () => {
  node({});
  const bytes = Buffer.from('a');
  register('r').set(bytes);
  bytes.fill(0);
  register('r').get().fill(0);
  assert.equal(register('r').get().text(), 'a');
});

test('a key that ends in a star is not followed as a prefix', async () => {
  await pair();
  assert.throws(() => follow(map('inbox:*')), { code: 'invalid', message: /ends in \*/ });
});
