// The dashboard's Values view in Chromium: reserved keys, long values, the history of a value, and a filter without a node.

import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Process, freePort, home, numax, withLogs } from './nodes.js';
import { openPages, signIn } from './pages.js';
import { eventually } from './wait.js';

const TOKEN = 'the-admin-token-of-this-test';
const NAME = 'a-node-with-a-rather-long-name';
const RUN = ['run', 'app.wasm', '--listen', '127.0.0.1:0', '--http', '127.0.0.1:0'];

/** Creates the datastore `a` with 120 reserved keys before 60 others. An import refuses reserved keys, so this edits a log. */
async function createDatastore() {
  const lines = (prefix, length) => Array.from({ length }, (_, n) => JSON.stringify({ family: 'registers', key: `${prefix}${100 + n}`, value: 'new' }));
  writeFileSync(join(home, 'values.jsonl'), [...lines('zznx/', 120), ...lines('item:', 60)].join('\n'));
  const seed = await new Process([...RUN, '--data', 'seed']).start();
  await numax('import', 'values.jsonl', '--data', 'seed');
  await seed.stop();
  await numax('log', 'export', '--data', 'seed', '--out', 'log.jsonl');
  writeFileSync(join(home, 'log.jsonl'), readFileSync(join(home, 'log.jsonl'), 'utf8').replaceAll('zznx/', '__nx/'));
  await numax('replay', 'log.jsonl', 'a');
}

test('the Values view', withLogs(async (t) => {
  mkdirSync(join(home, 'app.public'));
  const files = { 'app.wasm': '\0asm\x0d\0\x01\0', 'app.policy.toml': 'capabilities.network.serve = true\nhttp.files = "public"', token: TOKEN };
  for (const [name, content] of Object.entries(files)) writeFileSync(join(home, name), content, { mode: 0o600 });
  await createDatastore();
  const [dashboard, api] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const listeners = ['--dashboard-listen', dashboard, '--api-listen', api];
  const node = await new Process([...RUN, '--data', 'a', '--node-name', NAME, '--api-token-file', 'token', ...listeners]).start();
  const [page] = await openPages(t, ['about:blank']);
  await signIn(page, dashboard, TOKEN);

  const read = async (selector) => (await page.innerText(selector)).replace(/\s+/g, ' ').trim();
  const shows = (selector, pattern) => eventually(async () => assert.match(await read(selector), pattern));
  const follow = (name) => Promise.all([page.waitForEvent('load'), page.getByRole('link', { name, exact: true }).click()]);
  const open = (query) => page.goto(`http://${dashboard}/values${query}`);

  await t.test('reserved keys are listed only on request', async () => {
    await open('');
    await shows('#view', /Author item:100 .* 50 values on this page/);
    await follow('Next page');
    await shows('#view', /Author item:150 .* 10 values on this page First page$/);
    await page.getByLabel('Reserved keys').check();
    await shows('#values tbody', /^__nx\/100 /);
    await follow('Next page');
    await shows('#values tbody', /^__nx\/150 /);
    assert.ok(await page.getByLabel('Reserved keys').isChecked());
    await open('?prefix=__nx/2');
    await shows('#values tbody', /^__nx\/200 /);

    const list = (query) => fetch(`http://${api}/api/v1/values${query}`, { headers: { authorization: `Bearer ${TOKEN}` } });
    assert.equal((await (await list('')).json()).values[0].key, '__nx/100');
    assert.equal((await list('?hide_reserved=true')).status, 400);
  });

  await t.test('the history opens beside the list, fits a phone, and is read once', async () => {
    await numax('set', 'item:101', `<img src=x>${'long'.repeat(40)}`, '--data', 'a');
    let reads = 0;
    page.on('request', (request) => request.url().includes('/history?') && reads++);
    await open('?value=registers/item:101');
    await follow('History');
    await shows('#history table', /Value \d{4}-\d\d-\d\d [\d:.]{12} a-node\S+ <img src=x>long/);
    await shows('#values [aria-current]', /^item:101 /);
    const boxes = () => Promise.all(['#history', '#values'].map((selector) => page.locator(selector).boundingBox()));

    await page.setViewportSize({ width: 360, height: 700 });
    assert.ok(await page.$eval('#history .scroll', (table) => table.scrollWidth <= table.clientWidth), 'the changes are wider than a phone');
    const [above, below] = await boxes();
    assert.ok(above.y + above.height <= below.y && above.x + above.width <= 360);
    await page.setViewportSize({ width: 1200, height: 700 });
    const [right, left] = await boxes();
    assert.ok(right.x >= left.x + left.width && Math.abs(right.y - left.y) <= 1);

    await numax('set', 'item:101', 'newest', '--data', 'a');
    await shows('#history .preview', /^newest$/);
    await numax('remove', 'item:101', '--data', 'a');
    await page.waitForSelector('#history .preview', { state: 'detached' });
    assert.match(await read('#history tbody'), /^\S+ \S+ \S+ <img src=x>long/);
    assert.equal(reads, 1);
    await Promise.all([page.waitForEvent('load'), page.keyboard.press('Escape')]);
    assert.equal(await page.locator('#history').count(), 0);
  });

  await t.test('a removed value has a history', async () => {
    await open('?prefix=item:101');
    await follow('Show the history of the key item:101');
    await shows('#history table', /registers <removed> .* registers newest/);

    await numax('set', 'item:1010', 'longer', '--data', 'a');
    await open('?prefix=item:101&value=registers/item:101');
    await shows('#values tbody', /^item:1010 /);
    await shows('#details', /^item:101 Close This key has no value now/);
    await follow('Show the history of the key item:101');
    await shows('#history table', /registers <removed>/);
  });

  await t.test('a long value opens whole, also in its history', async () => {
    const [first, second] = ['first', 'second'].map((end) => `${'word '.repeat(85)}${end}`);
    await numax('set', 'long', first, '--data', 'a');
    await open('?value=registers/long');
    await page.getByText('Whole value').click();
    await shows('#details .whole', new RegExp(`^${first}$`));
    await numax('set', 'long', second, '--data', 'a');
    await page.waitForSelector('#details .whole', { state: 'detached' });

    await follow('History');
    await shows('#history tbody', /word second .* word first$/);
    await page.locator('#history summary').first().click();
    await shows('#history [open] .whole', new RegExp(`^${second}$`));
  });

  await t.test('authors, field names and tabs are not cut off', async () => {
    const areWhole = (selector) => page.$$eval(selector, (cells) => cells.length > 0 && cells.every((cell) => cell.scrollWidth <= cell.clientWidth));
    await numax('set', 'order', '{"delivery_address":"1 Long Road","delivery_note":"ring twice"}', '--family', 'maps', '--data', 'a');
    await open('?prefix=order&value=maps/order');
    await shows('#details table', /delivery_address .*delivery_note /);
    for (const width of [1280, 390, 360]) {
      await page.setViewportSize({ width, height: 700 });
      assert.ok(await areWhole('#values td:last-child'), `an author is cut off at ${width} px`);
      assert.ok(await areWhole('#details :is(td, .scroll)'), `a row is cut off at ${width} px`);
      const tabs = await page.$$eval('nav a', (links) => links.map((link) => link.getBoundingClientRect().toJSON()));
      const touches = (tab, index) => index > 0 && tab.top === tabs[index - 1].top && tab.left - tabs[index - 1].right < 10;
      assert.ok(!tabs.some(touches), `two tabs touch at ${width} px`);
    }
  });

  await t.test('old rows never stand under a new filter', async () => {
    await open('?prefix=item:15');
    await shows('#values tbody', /^item:150 /);
    await node.stop();
    await page.fill('[name=prefix]', 'item:12');
    await shows('#live', /^The node did not respond\./);
    await node.start();
    await shows('#values tbody', /^item:120 /);
    await numax('set', 'item:120', 'updated', '--data', 'a');
    await shows('#values tbody', /^item:120 registers updated /);
    assert.ok(await page.isHidden('#offline'));

    node.child.kill('SIGSTOP');
    await page.fill('[name=prefix]', 'item:13');
    await page.waitForSelector('#values', { state: 'hidden' });
    node.child.kill('SIGCONT');
    await shows('#values tbody', /^item:130 /);
  });
}));
