// Retakes the screenshots of docs/guides/monitoring.md. It first sends five minutes of traffic, to fill the charts.

import { randomInt } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { home, numax, withLogs } from './nodes.js';
import { openPages, signIn } from './pages.js';
import { ADMIN_TOKEN, startShops, visit } from './shops.js';
import { eventually } from './wait.js';

const VALUES = [
  ['maps', 'cart:1041', { apples: '3', bread: '1' }],
  ['maps', 'cart:1042', { coffee: '1' }],
  ['maps', 'cart:1042', { coffee: '1', milk: '1' }],
  ['maps', 'cart:1042', { coffee: '2', milk: '1', pears: '6' }],
  ['pn-counters', 'shop:returns', 14],
  ['registers', 'shop:banner', 'Free delivery until Friday'],
  ['sets', 'shop:offers', ['coffee', 'pears']],
  ['lists', 'orders:open', ['1038', '1039', '1040']],
  ['docs', 'notes:today', 'Order more coffee.'],
];

const PRODUCTS = {
  apples: { name: 'Apples', cents: '249', notes: 'Elstar, from the coast\nSold by the kilogram' },
  bread: { name: 'Rye bread', cents: '380', notes: 'Baked daily' },
  coffee: { name: 'Coffee', cents: '1290', notes: 'Whole beans, 500 g\nRoasted on Mondays' },
  milk: { name: 'Milk', cents: '115' },
};

const CATALOG_POLICY = `
[capabilities]
network.serve = true
maps = ["product:*"]
[http]
files = "public"
routes = ["/catalog/*"]
[tables.products]
maps = "product:*"
columns = { name = "text", cents = "integer", notes = "text" }
`;

/** The file's name, the page, the colour scheme, and an element to wait for. */
const SHOTS = [
  ['cluster', 'cluster', 'light', '.rtt'],
  ['values', 'values?value=counters/demo:visits', 'light', '#details'],
  ['history', 'values?history=maps/cart:1042', 'light', '#history table'],
  ['operations', 'operations', 'dark', 'tr:nth-child(15)'],
  ['throughput', 'throughput', 'dark', '.chart'],
  ['modules', 'modules', 'light', '#log'],
  ['convergence', 'convergence', 'light', '#verdict:has-text("Compared")'],
  ['sql', 'sql', 'light', '#result table'],
];

function write({ api }, [family, key, value]) {
  const headers = { authorization: `Bearer ${ADMIN_TOKEN}`, 'content-type': 'application/json' };
  return fetch(`http://${api}/api/v1/keys/${key}`, { method: 'PUT', headers, body: JSON.stringify({ family, value }) });
}

/** Deploys a module that has only a table, and queries it. */
async function queryCatalog(page, node) {
  mkdirSync(join(home, 'catalog.public'));
  writeFileSync(join(home, 'catalog.wasm'), '\0asm\x0d\0\x01\0');
  writeFileSync(join(home, 'catalog.policy.toml'), CATALOG_POLICY);
  for (const [id, fields] of Object.entries(PRODUCTS)) await write(node, ['maps', `product:${id}`, fields]);
  await numax('deploy', 'catalog.wasm', '--data', node.data);
  await eventually(() => numax('sql', 'catalog', 'SELECT 1', '--data', node.data));
  await page.reload();
  await page.fill('[name=statement]', 'SELECT id, name, cents, notes\nFROM products WHERE cents > ? ORDER BY cents DESC');
  await page.fill('[name=parameters]', '[100]');
  await page.getByRole('button', { name: 'Run' }).click();
}

test('screenshots', withLogs(async (t) => {
  const nodes = await startShops();
  const start = Date.now();
  const waves = setInterval(() => {
    const seconds = (Date.now() - start) / 1000;
    nodes.filter((_, index) => Math.random() < 0.5 + 0.4 * Math.sin(seconds / (20 + 9 * index))).forEach(visit);
    const [node, item] = [nodes[randomInt(nodes.length)], ['apples', 'bread', 'coffee'][randomInt(3)]];
    const changes = [['maps', 'cart:1043', { [item]: String(randomInt(1, 9)) }], ['registers', 'shop:last-sold', item]];
    write(node, changes[randomInt(changes.length)]).catch(() => {});
  }, 150);
  t.after(() => clearInterval(waves));
  for (const [index, value] of VALUES.entries()) {
    await write(nodes[index % nodes.length], value);
    await sleep(300_000 / VALUES.length);
  }

  const [page] = await openPages(t, ['about:blank']);
  await signIn(page, nodes[0].dashboard, ADMIN_TOKEN);
  for (const [view, address, colorScheme, ready] of SHOTS) {
    await page.setViewportSize({ width: 1200, height: 760 });
    await page.emulateMedia({ colorScheme });
    await page.goto(`http://${nodes[0].dashboard}/${address}`);
    if (view === 'sql') await queryCatalog(page, nodes[0]);
    await page.waitForSelector(ready);
    const main = await page.locator('main').boundingBox();
    const clip = { x: 0, y: 0, width: 1200, height: Math.min(main.y + main.height, view === 'operations' ? 596 : 1000) };
    const path = fileURLToPath(new URL(`../../../docs/screenshots/${view}.png`, import.meta.url));
    await page.screenshot({ path, clip, fullPage: true, caret: 'initial' });
  }
}));
