// Writes dist/. Run `npm ci && npm run build` in this folder.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { stamped } from './stamp.js';

const root = fileURLToPath(new URL('../', import.meta.url));

/** @param {string} tool @param {string[]} args */
function run(tool, args) {
  execFileSync(join(root, 'tools/node_modules/.bin', tool), args, { cwd: root, stdio: 'inherit' });
}

const out = mkdtempSync(join(tmpdir(), 'numax-client-'));
try {
  /** @param {string} name */
  const read = (name) => readFileSync(join(out, name), 'utf8');
  run('tsc', ['--noEmit', 'false', '--declaration', '--emitDeclarationOnly', '--outDir', out]);
  run('esbuild', ['src/index.ts', '--bundle', '--minify', '--format=esm', '--target=es2022', '--log-level=warning', `--outfile=${join(out, 'client.js')}`]);
  // These modules have all that the package exports. In one file they need no imports.
  const declarations = ['index.d.ts', 'id.d.ts', 'api.d.ts'].map(read).join('').replace(/^.* from '\.\/.*\n/gm, '');
  writeFileSync(join(root, 'dist/client.js'), stamped(read('client.js')));
  writeFileSync(join(root, 'dist/client.d.ts'), stamped(declarations));
} finally {
  rmSync(out, { recursive: true });
}
