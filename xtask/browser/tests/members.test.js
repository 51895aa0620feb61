// The dashboard in Chromium, while voters of its cluster are down.

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Process, freePort, home, withLogs } from './nodes.js';
import { openPages, signIn } from './pages.js';
import { eventually } from './wait.js';

const TOKEN = 'the-admin-token-of-this-test';
const NAMES = ['shop-1', 'shop-2', 'shop-3'];

const address = async () => `127.0.0.1:${await freePort()}`;

/** Starts three voters without modules. The first serves the dashboard. */
async function startVoters(dashboard) {
  writeFileSync(join(home, 'token'), TOKEN, { mode: 0o600 });
  const voters = NAMES.flatMap((name) => ['--voter', name]);
  const nodes = [];
  let flags = ['--dashboard-listen', dashboard, '--api-token-file', 'token'];
  for (const name of NAMES) {
    const listen = await address();
    nodes.push(await new Process(['serve', '--data', name, '--node-name', name, '--listen', listen, ...voters, ...flags]).start());
    if (nodes.length === 1) flags = ['--peer', listen];
  }
  return nodes;
}

test('a member that is down', withLogs(async (t) => {
  const dashboard = await address();
  const nodes = await startVoters(dashboard);
  const [page] = await openPages(t, ['about:blank']);
  await signIn(page, dashboard, TOKEN);

  const read = async (selector) => (await page.textContent(selector)).replace(/\s+/g, ' ');
  const shows = (selector, pattern) => eventually(async () => assert.match(await read(selector), pattern));
  const isGreen = async () => (await page.locator('#health.ok').count()) === 1;
  const allAreUp = async () => {
    await shows('#status', /^3 nodes.*in sync$/);
    assert.ok(await isGreen());
  };

  await t.test('is a warning after a clean stop, with its name and the advice to start it', async () => {
    await allAreUp();
    await nodes[2].stop();
    await shows('#status', /^2 of 3 nodes.*shop-3 is stopped$/);
    await shows('#problems', /the member shop-3 has stopped ?Next: start it; if it is lost, run numax retire/);
    assert.ok(!(await isGreen()));
    await nodes[2].start();
    await allAreUp();
  });

  await t.test("is still shown after the dashboard's node has restarted", async () => {
    await nodes[2].kill();
    await shows('#status', /shop-3 is (suspect|dead)$/);
    await nodes[0].kill();
    await nodes[0].start();
    await page.reload();
    await shows('#view tbody', /shop-2alive/);
    await shows('#problems', /the member shop-3 does not respond ?Next: start it; if it is lost, run numax retire/);
    await shows('#status', /^2 of 3 nodes.*shop-3 is dead$/);
    assert.ok(!(await isGreen()));
  });
}));
