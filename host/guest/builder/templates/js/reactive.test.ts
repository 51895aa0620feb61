import assert from 'node:assert/strict';
import { test } from 'node:test';
import { node } from '@numax/sdk/test';
import * as app from './main.ts';

test('two nodes beat together', async () => {
  const [a, b] = [node(app), node(app)];
  await a.sync(b);
  await a.tick();
  await b.tick();
  assert.equal(app.beats.get(), 2);
});
