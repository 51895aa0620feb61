// The dashboard's Jobs view in Chromium, and the problems above it.

import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Process, freePort, home, numax, withLogs } from './nodes.js';
import { openPages, signIn } from './pages.js';
import { eventually } from './wait.js';

const TOKEN = 'the-admin-token-of-this-test';
const QUEUES = ['mail', 'report', 'resize', 'sync', 'webhook'];
const APP = `
import { queue, register } from '@numax/sdk';

queue('mail', (_, job) => (register('receiver').get() ? undefined : job.fail('no receiver')));
export default { fetch: () => new Response() };
`;
const POLICY = `
[capabilities]
registers = ["receiver"]
network.serve = true
${QUEUES.map((name) => `[queues.${name}]`).join('\n')}
`;

const jobs = (...args) => numax('jobs', ...args, '--data', 'a');

async function startShop(dashboard) {
  mkdirSync(join(home, 'shop'));
  const files = { 'shop/main.js': APP, 'shop/policy.toml': POLICY, token: TOKEN };
  for (const [name, content] of Object.entries(files)) writeFileSync(join(home, name), content, { mode: 0o600 });
  const component = (await numax('build', 'shop')).split('\n').at(-1);
  await new Process(['run', component, '--data', 'a', '--http', '127.0.0.1:0', '--dashboard-listen', dashboard, '--api-token-file', 'token']).start();
  await eventually(() => jobs('list', 'mail'));
}

test('the Jobs view', withLogs(async (t) => {
  const dashboard = `127.0.0.1:${await freePort()}`;
  await startShop(dashboard);
  const [page] = await openPages(t, ['about:blank']);
  await signIn(page, dashboard, TOKEN);

  const read = async (selector) => (await page.innerText(selector)).replace(/\s+/g, ' ').trim();
  const shows = (selector, pattern) => eventually(async () => assert.match(await read(selector), pattern));
  const press = (name) => page.getByRole('button', { name, exact: true }).click();
  const follow = (link) => Promise.all([page.waitForEvent('load'), link.click()]);

  await t.test('a retry in a paused queue is a warning, and a job that is gone is no error', async () => {
    const { id } = JSON.parse(await jobs('run', 'mail', '{"order": 7}', '--json'));
    await page.goto(`http://${dashboard}/jobs?module=shop&queue=mail&job=${id}`);
    await shows('#details', /failed .* no receiver Payload \{"order": 7\}/);
    await press('Pause queue');
    await shows('#notice .ok', /^Paused the queue mail of shop$/);
    await press('Run now');
    await shows('#notice .warning', /^Retried 1 job, but the queue is paused, so its jobs wait Next: resume the queue$/);

    await numax('set', 'receiver', 'up', '--data', 'a');
    await page.click('#notice');
    await press('Resume queue');
    await shows('#details', /Finished or cancelled/);
    assert.equal(await page.locator('#view .alert.error').count(), 0);
    await follow(page.getByRole('link', { name: 'Close' }));
    assert.equal(await page.locator('#details').count(), 0);
  });

  await t.test('many problems take one line, which opens to all of them and stays open', async () => {
    await page.goto(`http://${dashboard}/values`);
    for (const name of QUEUES) await jobs('pause', name);
    await shows('#problems', /^5 problems/);
    assert.ok((await page.locator('#problems').boundingBox()).height < 60, 'the problems take more than a line');
    await page.click('#problems summary');
    await shows('#problems .problem:last-child', /^the queue webhook of shop is paused.* Next: run numax jobs resume webhook/);
    await jobs('resume', 'mail');
    await shows('#problems', /^4 problems/);
    assert.ok(await page.isVisible('#problems .problem:last-child'), 'an update has closed the list');
    await follow(page.getByRole('link', { name: 'Open Jobs' }).last());
    assert.match(page.url(), /\/jobs$/);
  });
}));
