// Retakes the screenshots of docs/guides/dashboard.md. It first sends five minutes of traffic, to fill the charts.

import { randomInt } from 'node:crypto';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { withLogs } from './nodes.js';
import { openPages, signIn } from './pages.js';
import { ADMIN_TOKEN, startShops, visit } from './shops.js';

const VALUES = [
  ['maps', 'cart:1041', { apples: '3', bread: '1' }],
  ['maps', 'cart:1042', { coffee: '2', milk: '1', pears: '6' }],
  ['pn-counters', 'shop:returns', 14],
  ['registers', 'shop:banner', 'Free delivery until Friday'],
  ['sets', 'shop:offers', ['coffee', 'pears']],
  ['lists', 'orders:open', ['1038', '1039', '1040']],
  ['docs', 'notes:today', 'Order more coffee.'],
];

/** The view, its query, the colour scheme, and an element to wait for. */
const SHOTS = [
  ['cluster', '', 'light', '.rtt'],
  ['values', '?value=counters/demo:visits', 'light', '#details'],
  ['operations', '', 'dark', 'tr:nth-child(15)'],
  ['throughput', '', 'dark', '.chart'],
  ['modules', '', 'light', '#log'],
  ['convergence', '', 'light', '#verdict:has-text("Compared")'],
];

function write({ api }, [family, key, value]) {
  const headers = { authorization: `Bearer ${ADMIN_TOKEN}`, 'content-type': 'application/json' };
  return fetch(`http://${api}/api/v1/keys/${key}`, { method: 'PUT', headers, body: JSON.stringify({ family, value }) });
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
  for (const [view, query, colorScheme, ready] of SHOTS) {
    await page.setViewportSize({ width: 1200, height: 760 });
    await page.emulateMedia({ colorScheme });
    await page.goto(`http://${nodes[0].dashboard}/${view}${query}`);
    await page.waitForSelector(ready);
    const main = await page.locator('main').boundingBox();
    const clip = { x: 0, y: 0, width: 1200, height: Math.min(main.y + main.height, view === 'operations' ? 596 : 1000) };
    const path = fileURLToPath(new URL(`../../../docs/screenshots/${view}.png`, import.meta.url));
    await page.screenshot({ path, clip, fullPage: true, caret: 'initial' });
  }
}));
