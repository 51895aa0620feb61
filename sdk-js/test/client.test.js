// The connection of test nodes to the numax program.

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import test from 'node:test';
import { counter, set, watch } from '@numax/sdk';
import { node } from '@numax/sdk/test';

/** Runs a test process. It returns only when the test host has ended too, because both have the same standard error. */
function run(script, env) {
  const source = `import { node } from '@numax/sdk/test'; ${script}`;
  const options = { cwd: new URL('.', import.meta.url), env: { ...process.env, ...env }, encoding: 'utf8', timeout: 60_000 };
  const ended = spawnSync(process.execPath, ['--input-type=module', '--eval', source], options);
  assert.ifError(ended.error);
  return ended;
}

test('a missing program is named', () => {
  const { status, stderr } = run('node({})', { NUMAX: '', PATH: '' });
  assert.equal(status, 1);
  assert.match(stderr, /cannot run "numax" \(ENOENT\); put numax on the PATH, or set the variable NUMAX/);
});

test('a program without the test host is named', () => {
  assert.match(run('node({})', { NUMAX: process.execPath }).stderr, /test-host` has ended. If that numax is older than this SDK, update it/);
});

test('the test host neither keeps its process alive nor outlives it', () => {
  assert.equal(run('await node({}).turn(() => {})').status, 0);
  assert.notEqual(run("node({}); process.kill(process.pid, 'SIGKILL')").status, 0);
});

test('every invalid policy is refused', () => {
  const folder = new URL('../../host/data/policy/tests/bad/', import.meta.url);
  const names = readdirSync(folder).filter((name) => name.endsWith('.toml'));
  assert.ok(names.length > 0);
  for (const name of names) assert.throws(() => node({}, { policy: new URL(name, folder) }), { name: 'TypeError', message: /error: / }, name);
});

test('a module that watches a denied family still serves', async () => {
  watch(set('tags'), () => {});
  const here = node({ default: { fetch: () => Response.json(counter('visits').get()) } });
  here.deny('sets');
  assert.equal(await (await here.fetch('/')).json(), 0);
  assert.throws(() => here.deny('stes'), /cannot deny "stes"/);
});
