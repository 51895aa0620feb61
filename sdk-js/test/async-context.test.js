// The source map of a bundle whose awaits are rewritten. xtask/login runs such bundles on real nodes.

import assert from 'node:assert/strict';
import test from 'node:test';
import { withTrackedAwaits } from '../src/async-context/awaits.js';

test('every character of rewritten code maps to its place in the original', () => {
  const code = 'first();\nawait (a, await b), last();';
  const awaitOf = (text, argument) => ({ type: 'AwaitExpression', start: code.indexOf(text), end: code.indexOf(text) + text.length, argument });
  const tree = { type: 'Program', body: [awaitOf('await (a, await b)', awaitOf('await b'))] };
  const identity = { findEntry: (row, column) => ({ generatedLine: row, generatedColumn: column, originalColumn: column }) };
  const rewritten = withTrackedAwaits(code, tree, identity);
  assert.equal(rewritten.code, 'first();\nawait __numaxAwait( (a, await __numaxAwait( b))), last();');
  for (const [row, line] of rewritten.code.split('\n').entries()) {
    for (let column = 0; column < line.length; column++) {
      const { generatedColumn, originalColumn } = rewritten.map.findEntry(row, column);
      assert.ok(generatedColumn <= column);
      assert.equal(line[generatedColumn], code.split('\n')[row][originalColumn]);
    }
  }
  const last = (text) => text.split('\n')[1].indexOf('last');
  assert.equal(rewritten.map.findEntry(1, last(rewritten.code)).originalColumn, last(code));
});
