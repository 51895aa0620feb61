// The connection of test nodes to the numax program.

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'node:test';
import { pathToFileURL } from 'node:url';
import { counter, set, watch } from '@numax/sdk';
import { node } from '@numax/sdk/test';
import { request } from '../src/testing/client.js';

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

test('a node has the policy of the project that creates it, whatever the working directory is', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'numax-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const shop = join(folder, 'shop');
  mkdirSync(join(shop, 'test'), { recursive: true });
  writeFileSync(join(shop, 'package.json'), '{ "type": "module" }');
  writeFileSync(join(shop, 'shop.policy.toml'), '[capabilities]');
  writeFileSync(join(shop, 'test/start.js'), 'export const start = (node) => node({ default: { fetch: () => new Response() } });');
  const { start } = await import(pathToFileURL(join(shop, 'test/start.js')));
  assert.equal((await start(node).fetch('/')).status, 403);
});

test('the host drops the nodes that no test uses any more', async () => {
  const kept = node({});
  const numbers = [];
  for (let index = 0; index < 80; index++) {
    const unused = node({});
    await unused.turn(() => {});
    numbers.push(Number.parseInt(unused.id, 16));
  }
  for (const number of numbers.slice(0, 30)) assert.throws(() => request('jobs', { node: number }), /there is no node/);
  assert.deepEqual(kept.jobs(), []);
});

test('a module that watches a denied family still serves', async () => {
  watch(set('tags'), () => {});
  const here = node({ default: { fetch: () => Response.json(counter('visits').get()) } });
  here.deny('sets');
  assert.equal(await (await here.fetch('/')).json(), 0);
  assert.throws(() => here.deny('stes'), /cannot deny "stes"/);
});
