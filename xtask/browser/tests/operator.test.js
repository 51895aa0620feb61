// The operator's dashboard in Chromium, on three nodes with a planted divergence.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { pipeline } from 'node:stream';
import { test } from 'node:test';
import { numax, withLogs } from './nodes.js';
import { openPages, signIn } from './pages.js';
import { ADMIN_TOKEN, READ_TOKEN, startShops } from './shops.js';
import { Top } from './terminal.js';
import { eventually } from './wait.js';

const VIEWS = {
  cluster: /shop-2 alive in sync [\d.]+ m?s/,
  values: /demo:visits counters \d+ \d+ s ago shop-\d/,
  operations: /shop-3 demo:visits counters/,
  convergence: /from shop-3 .* shop-2 in sync( [\d,]+){3}/,
  throughput: /HTTP latency p50 [\d.]+ m?s p95 [\d.]+ m?s p99 [\d.]+ m?s/,
  modules: /visits.rust running .* \d+ of \d+.*counters [\d,]+/,
};

/** Serves `address` under the path /numax/, with a different Host header. */
async function reverseProxy(address) {
  const server = createServer((incoming, outgoing) => {
    if (!incoming.url.startsWith('/numax/')) return outgoing.writeHead(404).end();
    const options = { method: incoming.method, headers: { ...incoming.headers, host: address } };
    const upstream = request(`http://${address}${incoming.url.slice('/numax'.length)}`, options, (response) => {
      pipeline(response, outgoing.writeHead(response.statusCode, response.headers), () => {});
    });
    incoming.pipe(upstream).on('error', () => outgoing.destroy());
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return `127.0.0.1:${server.address().port}/numax`;
}

test('the dashboard', withLogs(async (t) => {
  const nodes = await startShops();
  const [page] = await openPages(t, ['about:blank']);
  const violations = [];
  page.on('console', (message) => message.text().includes('Content Security Policy') && violations.push(message.text()));
  await signIn(page, nodes[0].dashboard, READ_TOKEN);

  const open = (path) => page.goto(new URL(path, page.url()).href);
  const read = async (selector) => (await page.innerText(selector)).replace(/\s+/g, ' ');
  const shows = (selector, pattern) => eventually(async () => assert.match(await read(selector), pattern));
  const navigateBy = (key) => Promise.all([page.waitForEvent('load'), page.keyboard.press(key)]);

  await t.test('one click from any view explains the divergence', async () => {
    await shows('#view', /shop-2 alive in sync.*shop-3 alive in sync/);
    for (const [index, [view, content]] of Object.entries(VIEWS).entries()) {
      await navigateBy(String(index + 1));
      await shows('#view', content);
      assert.equal((await page.title()).toLowerCase(), `${view} · shop-1 · numax`);
      assert.ok(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'), `${view} is wider than a phone`);
      await Promise.all([page.waitForEvent('load'), page.click('#health')]);
      await shows('.finding', /maps shop:stock, field apples differs.*shop-1 402 .*shop-2 402 .*shop-3 398 .*Cause .+ Next .+/);
    }
    assert.equal(await read('.finding mark'), '398');
  });

  await t.test('the divergence reads alike in the API, the CLI, the dashboard and top', async (t) => {
    const response = await fetch(`http://${nodes[0].api}/api/v1/convergence`, { headers: { authorization: `Bearer ${READ_TOKEN}` } });
    const [{ key, row, sides, explanation, next }] = (await response.json()).findings;
    const facts = ['1 value differs', `${key}, ${row}`, ...sides.map((side) => `${side.name} ${side.content}`), explanation, next];
    assert.ok(facts.includes('shop-3 398'));
    const printed = (await numax('compare', '--data', 'a').catch((error) => error.stdout)).replace(/\s+/g, ' ');
    const shown = await read('#view');
    for (const fact of facts) assert.ok(printed.includes(fact) && shown.includes(fact.replaceAll('`', '')), `${fact}\n${printed}\n${shown}`);
    const top = await Top.open(t, ['--data', 'a']);
    await top.press('4');
    await top.shows(...facts);
    await page.keyboard.press('c');
    await shows('#notice', /1 value differs/);
  });

  await t.test('the keyboard filters, pauses and opens values, and hostile text stays text', async () => {
    await open('values');
    await page.keyboard.type('/<script>');
    await shows('#view', /No values match/);
    await page.keyboard.press('Escape');
    await numax('set', '<script>alert(1)</script>', '<img src=x>\x1b[2J', '--data', 'b');
    await shows('#values', /<script>alert\(1\)<\/script> registers .*<img src=x>\\x1b\[2J.* shop-2/);
    assert.equal(await page.locator('#view :is(script, img)').count(), 0);

    await page.keyboard.type('j ');
    await page.evaluate(() => addEventListener('htmx:sse:before:message', ({ detail }) => (window.arrived ||= detail.message.data.includes('second'))));
    await numax('set', '<script>alert(1)</script>', 'second', '--data', 'b');
    await eventually(async () => assert.ok(await page.evaluate('window.arrived')));
    assert.doesNotMatch(await read('#values'), /second/);
    await page.keyboard.type(' t');
    await shows('#values', /second/);

    await navigateBy('Enter');
    await shows('#details', /second.*numax get '<script>alert\(1\)<\/script>'/);
    assert.equal(await page.evaluate('getComputedStyle(document.body).colorScheme'), 'dark');
  });

  await t.test('operations are filtered by key, peer and family', async () => {
    await open('operations');
    await page.fill('[name=prefix]', 'demo:');
    await page.selectOption('[name=peer]', 'shop-2');
    await page.selectOption('[name=family]', 'counters');
    await shows('#operations tbody', /^(\S+ shop-2 demo:visits counters [^:]+){5,}$/);
    assert.match(page.url(), /\?prefix=demo%3A&peer=shop-2&family=counters$/);
  });

  await t.test('the page follows a peer, and its own node, that go and return', async () => {
    await open('cluster');
    await nodes[2].kill();
    await shows('#view tbody', /^shop-3 (suspect|dead)/);
    await nodes[0].kill();
    await page.waitForSelector('#offline');
    await shows('#view', /Topology/);
    await Promise.all([nodes[0].start(), nodes[2].start()]);
    await page.waitForSelector('#offline', { state: 'hidden' });
    await shows('#view tbody', /shop-3 alive/);
  });

  await t.test('only the admin token stops a module, also behind a reverse proxy', async () => {
    await open('modules');
    assert.ok(await page.getByRole('button', { name: 'Stop' }).isDisabled());
    await signIn(page, await reverseProxy(nodes[0].dashboard), ADMIN_TOKEN);
    await navigateBy('6');
    await page.keyboard.press('s');
    await shows('#modules', /stopped/);
    await page.getByRole('button', { name: 'Start' }).click();
    await shows('#modules', /running/);
  });

  assert.deepEqual(violations, []);
}));
