// What the documentation shows runs in a project of its own, anywhere on the disk.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import test from 'node:test';

const here = (name) => new URL(name, import.meta.url);

test('a project outside of the repository', { timeout: 120_000 }, () => {
  const dir = mkdtempSync(join(tmpdir(), 'numax-js-'));
  try {
    cpSync(here('../src'), join(dir, '.numax/sdk/src'), { recursive: true });
    cpSync(here('../package.json'), join(dir, '.numax/sdk/package.json'));
    const filter = (name) => !['node_modules', 'dist', '.numax'].includes(basename(name));
    for (const from of ['outside', '../../examples/visits-js']) cpSync(here(from), dir, { recursive: true, filter });
    // The example's policy does not grant what the other modules use.
    rmSync(join(dir, 'policy.toml'));
    const dependencies = { '@numax/sdk': 'file:.numax/sdk', hono: '^4' };
    writeFileSync(join(dir, 'package.json'), JSON.stringify({ type: 'module', dependencies }));
    const { NODE_TEST_CONTEXT, ...env } = process.env; // this test's own, which would silence the other
    const run = (program, ...args) => execFileSync(program, args, { cwd: dir, env, stdio: ['ignore', 'pipe', 'inherit'] });
    run('npm', 'install', '--no-audit', '--no-fund');
    run(process.execPath, '--test', '--test-reporter=spec');
  } catch (e) {
    throw e.stdout ? new Error(String(e.stdout)) : e;
  } finally {
    rmSync(dir, { recursive: true });
  }
});
