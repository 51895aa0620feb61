// Plants a divergence with the ordinary commands: one log is replayed into three datastores, and edited for the third.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { NUMAX, home, numax } from './nodes.js';
import { eventually } from './wait.js';

/**
 * Creates the datastores `a`, `b` and `c`. The field `apples` of the map `shop:stock` is 402 in the first two and 398 in
 * the third. Running nodes heal this once writes pause for 10 to 20 seconds.
 */
export async function plantDivergence() {
  const seed = spawn(NUMAX, ['run', '--data', 'seed', '--listen', '127.0.0.1:0'], { cwd: home, stdio: 'ignore' });
  const exited = once(seed, 'exit');
  try {
    await eventually(() => numax('set', 'shop:stock', '{"apples":"402","pears":"17"}', '--family', 'maps', '--data', 'seed'));
  } finally {
    seed.kill();
    await exited;
  }
  await numax('log', 'export', '--data', 'seed', '--out', 'original.jsonl');
  const log = readFileSync(join(home, 'original.jsonl'), 'utf8');
  assert.match(log, /"402"/);
  writeFileSync(join(home, 'edited.jsonl'), log.replace('"402"', '"398"'));
  await Promise.all([numax('replay', 'original.jsonl', 'a'), numax('replay', 'original.jsonl', 'b'), numax('replay', 'edited.jsonl', 'c')]);
}
