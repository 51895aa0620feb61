// The cases that `xtask product apps` runs on a real node give the same results on a test node, which computes them with the
// WebCrypto and ICU of Node.js.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { node } from '../src/testing.js';

const APPS = new URL('../../xtask/tests/apps/', import.meta.url);

// A test node has the locales of the project that holds the test file.
process.argv[1] = fileURLToPath(new URL('js-intl/cases.js', APPS));

for (const app of ['js-crypto', 'js-intl']) {
  test(app, async () => {
    const module = await import(new URL(`${app}/cases.js`, APPS));
    const rows = readFileSync(new URL(`${app}/cases.tsv`, APPS), 'utf8').split('\n').filter((row) => row.startsWith('/case/'));
    assert.equal(rows.length, Object.keys(module.cases).length);
    for (const [path, , expected] of rows.map((row) => row.split('\t'))) {
      const response = await node(module).fetch(path);
      assert.equal(`${response.status} ${await response.text()}`, expected, path);
    }
  });
}

test('the test itself keeps all of Intl', () => {
  assert.equal((0.5).toLocaleString('fi'), '0,5');
  assert.equal(typeof Intl.DisplayNames, 'function');
});
