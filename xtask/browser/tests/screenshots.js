// Retakes docs/screenshots/convergence.png. It needs Chromium, and a program with the dashboard:
//
//   NUMAX=target/release/numax node xtask/browser/tests/screenshots.js
//   pngquant --force --nofs --ext .png docs/screenshots/convergence.png

import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { withLogs } from './nodes.js';
import { openPages, signIn } from './pages.js';
import { ADMIN_TOKEN, startShops } from './shops.js';

test('screenshots', withLogs(async (t) => {
  const [{ dashboard }] = await startShops();
  const [page] = await openPages(t, ['about:blank']);
  await signIn(page, dashboard, ADMIN_TOKEN);
  await page.setViewportSize({ width: 1200, height: 760 });
  await page.emulateMedia({ colorScheme: 'light' });
  // Opening the view starts a comparison, which needs both peers.
  await page.goto(`http://${dashboard}/cluster`);
  await page.locator('.rtt').nth(1).waitFor();
  await page.goto(`http://${dashboard}/convergence`);
  await page.waitForSelector('#verdict:has-text("Compared")');
  const main = await page.locator('main').boundingBox();
  const clip = { x: 0, y: 0, width: 1200, height: Math.min(main.y + main.height, 1000) };
  const path = fileURLToPath(new URL('../../../docs/screenshots/convergence.png', import.meta.url));
  await page.screenshot({ path, clip, fullPage: true, caret: 'initial' });
}));
