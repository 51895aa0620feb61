import assert from 'node:assert/strict';
import { test } from 'node:test';
import { node } from '@numax/sdk/test';
import * as app from './main.ts';

test('a run is counted', async () => {
  await node(app).run();
  assert.equal(app.runs.get(), 1);
});
