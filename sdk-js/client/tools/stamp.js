// The first line of each generated file has a hash of the sources and of the file's own text. A test can then tell
// without the tools whether the file is up to date.

import { createHash } from 'node:crypto';
import { readFileSync, readdirSync } from 'node:fs';

const root = new URL('../', import.meta.url);

/** @param {string} text */
export function stamped(text) {
  const sources = readdirSync(new URL('src', root)).filter((name) => name.endsWith('.ts')).sort();
  const hash = createHash('sha256').update(text);
  for (const path of [...sources.map((name) => `src/${name}`), 'tools/build.js', 'tools/package.json']) {
    hash.update(readFileSync(new URL(path, root)));
  }
  return `// @numax/client, Apache-2.0. Generated from sdk-js/client/src (${hash.digest('hex').slice(0, 16)}). Do not edit.\n${text}`;
}
