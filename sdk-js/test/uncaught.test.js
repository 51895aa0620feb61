import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import test from 'node:test';
import { fileURLToPath } from 'node:url';
import { node } from '@numax/sdk/test';

const FRAME = String.raw`\n +at fail \(.*uncaught\.js:8:`;
const REJECTION = `^unhandled rejection: Error: out of tea${FRAME}`;

const EXPECTED = {
  'too-big': [500, String.raw`^NumaxError: invalid: [^]*uncaught\.js:25:`],
  'at-once': [200, REJECTION],
  'after-response': [200, REJECTION],
  'after-timer': [200, REJECTION],
  'no-error': [200, '^unhandled rejection: {"code":7}$'],
  microtask: [200, REJECTION],
  listener: [200, `^Error: out of tea${FRAME}`],
  'handled-later': [200, '^unhandled rejection: the only one$'],
  'pending-timer': [200, '^the handler ended before a timer fired[^]*at forgotten '],
};

test('a test node logs what a handler does not catch', () => {
  const program = fileURLToPath(new URL('uncaught-app.js', import.meta.url));
  const { stderr, status } = spawnSync(process.execPath, [program, ...Object.keys(EXPECTED)], { encoding: 'utf8' });
  assert.equal(status, 0, stderr);
  let rest = stderr;
  for (const [name, [code, pattern]] of Object.entries(EXPECTED)) {
    const [logged, after] = rest.split(`\n${name}: ${code}\n`);
    assert.match(logged, new RegExp(pattern), name);
    rest = after;
  }
  assert.equal(rest, '');
});

test('an exception in a timer fails the request', async (t) => {
  const { mock } = t.mock.method(console, 'error', () => {});
  const fetch = () => new Promise(() => setTimeout(() => JSON.parse('{'), 1));
  assert.equal((await node({ default: { fetch } }).fetch('/')).status, 500);
  assert.match(mock.calls[0].arguments[0], /^SyntaxError/);
});
