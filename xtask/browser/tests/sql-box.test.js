// The dashboard's query box in Chromium.

import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Process, freePort, home, numax, withLogs } from './nodes.js';
import { openPages, signIn } from './pages.js';
import { eventually } from './wait.js';

const READ_TOKEN = 'the-read-token-of-this-test';
const POLICY = `
[capabilities]
network.serve = true
maps = ["article:*"]
[http]
files = "public"
[tables.articles]
maps = "article:*"
columns = { title = "text", created = "integer" }
`;
const SHOP_POLICY = POLICY.replaceAll('article', 'order').replace('[http]', '[http]\nroutes = ["/shop"]');

test('the query box shows rows, plans and errors, and keeps them while the page updates', withLogs(async (t) => {
  const files = { admin: 'the-admin-token-of-this-test', read: READ_TOKEN };
  for (const [name, policy] of Object.entries({ blog: POLICY, shop: SHOP_POLICY })) {
    mkdirSync(join(home, `${name}.public`));
    Object.assign(files, { [`${name}.wasm`]: '\0asm\x0d\0\x01\0', [`${name}.policy.toml`]: policy });
  }
  for (const [name, content] of Object.entries(files)) writeFileSync(join(home, name), content, { mode: 0o600 });
  const dashboard = `127.0.0.1:${await freePort()}`;
  const tokens = ['--api-token-file', 'admin', '--api-read-token-file', 'read'];
  const node = await new Process(['serve', 'blog.wasm', 'shop.wasm', '--data', 'a', '--http', '127.0.0.1:0', '--dashboard-listen', dashboard, ...tokens]).start();
  await numax('set', 'article:a', '{"title":"<img src=x>","created":"7"}', '--family', 'maps', '--data', 'a');
  await eventually(() => numax('sql', 'blog', 'SELECT 1', '--data', 'a'));

  const [page] = await openPages(t, ['about:blank']);
  await signIn(page, dashboard, READ_TOKEN);
  const shows = (selector, pattern) => eventually(async () => assert.match((await page.innerText(selector)).replace(/\s+/g, ' '), pattern));
  await Promise.all([page.waitForEvent('load'), page.keyboard.press('7')]);
  await shows('#tables', /blog articles id, .*title.* ready/);

  // The statement contains the keys of several shortcuts.
  const statement = 'SELECT title, created + 1 FROM articles WHERE id = ?';
  await page.fill('[name=parameters]', '["a"]');
  await page.keyboard.press('Escape');
  await page.keyboard.type(`/${statement}`);
  await page.keyboard.press('Control+Enter');
  await shows('#result', /^Result 1 row in .* title created \+ 1 <img src=x> 8$/);
  assert.equal(await page.locator('#result img').count(), 0);
  assert.ok(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'), 'the page is wider than a phone');

  await page.getByRole('button', { name: 'Explain' }).click();
  await shows('#result', /Query plan SEARCH articles/);
  await page.evaluate(() => new Promise((resolve) => addEventListener('htmx:sse:before:message', resolve)));
  assert.equal(await page.inputValue('[name=statement]'), statement);
  await shows('#result', /Query plan/);

  // The second column has a number and a text, and the last one leaves no room for the others.
  const cells = `'one' || char(10) || 'two', -1234567890123456789, '12345678901234567890', '${'word '.repeat(50)}'`;
  await page.fill('[name=statement]', `SELECT ${cells} UNION ALL SELECT ?, 'text', '', ''`);
  await page.getByRole('button', { name: 'Run' }).click();
  await shows('#result', /2 rows in/);
  const lineCounts = await page.$$eval('#result tbody tr:first-child td', (row) => row.map((cell) => {
    const range = document.createRange();
    range.selectNodeContents(cell.querySelector('div') ?? cell);
    return new Set([...range.getClientRects()].map((line) => line.top)).size;
  }));
  assert.deepEqual(lineCounts.slice(0, 3), [2, 1, 1]);
  assert.ok(lineCounts[3] > 1, 'long text does not wrap');

  await page.fill('[name=statement]', 'SELECT nothing_here FROM articles WHERE id = ?');
  await page.getByRole('button', { name: 'Run' }).click();
  await shows('#result .error', /no such column: nothing_here/);

  const run = async (text) => {
    await page.fill('[name=statement]', text);
    await page.getByRole('button', { name: 'Run' }).click();
  };
  await page.fill('[name=parameters]', '');

  await t.test("another module's table is named with that module", async () => {
    await run('SELECT * FROM orders');
    await shows('#result .error', /no such table: orders.* The selected module is blog\. To query orders, select shop\.$/);
  });

  await t.test('old rows never stand under a new query', async () => {
    await run("SELECT 'old row'");
    await shows('#result tbody', /old row/);
    await node.stop();
    await page.fill('[name=statement]', "SELECT 'new row'");
    await page.getByRole('button', { name: 'Run' }).click();
    await shows('#result', /^The node did not respond\.$/);
    await node.start();
    await page.waitForSelector('#offline', { state: 'hidden' });
    await shows('#result .error', /did not respond/);
    await eventually(() => numax('sql', 'blog', 'SELECT 1', '--data', 'a'));
    await run("SELECT 'new row'");
    await shows('#result tbody', /new row/);

    assert.ok(await page.isHidden('#outdated'));
    await page.fill('[name=statement]', "SELECT 'late row'");
    assert.ok(await page.isVisible('#outdated'));
    node.child.kill('SIGSTOP');
    await page.getByRole('button', { name: 'Run' }).click();
    await shows('#result', /^Running…$/);
    node.child.kill('SIGCONT');
    await shows('#result tbody', /late row/);
  });

  await t.test("a proxy's page is no result", async () => {
    await page.route('**/query?*', (route) => route.fulfill({ contentType: 'text/html', body: '<h1>Sign in</h1>' }));
    await run('SELECT 1');
    await shows('#result .error', /^The node is not available/);
  });
}));
