// The client's behaviour is tested in Chromium, in xtask/browser/tests.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { stamped } from '../client/tools/stamp.js';

const read = (name) => readFileSync(new URL(`../client/dist/${name}`, import.meta.url), 'utf8');

test("the browser client's generated files match its source", () => {
  for (const name of ['client.js', 'client.d.ts']) {
    const text = read(name);
    const advice = `${name} is out of date: run \`npm ci && npm run build\` in sdk-js/client/tools`;
    assert.ok(text === stamped(text.slice(text.indexOf('\n') + 1)), advice);
  }
});

test('the browser client has at most 10 KB with gzip', () => {
  const { length } = gzipSync(read('client.js'));
  assert.ok(length <= 10_000, `it has ${length} bytes`);
});
