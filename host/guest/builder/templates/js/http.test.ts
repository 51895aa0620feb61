import assert from 'node:assert/strict';
import { test } from 'node:test';
import { node } from '@numax/sdk/test';
import * as app from './main.ts';

test('what is added is on the list', async () => {
  const answer = await node(app).fetch('/items/tea', { method: 'PUT' });
  assert.deepEqual(await answer.json(), ['tea']);
});
