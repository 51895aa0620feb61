import { test } from 'node:test';
import { dev, numax, withLogs } from './nodes.js';
import { openPages, signIn, status } from './pages.js';
import { allShow } from './wait.js';

const items = (page) => page.locator('li span').allTextContents();

test('the page of a new project follows changes on another node', withLogs(async (t) => {
  await numax('new', 'shop', '--lang', 'js');
  const { urls, dashboards, press } = await dev('shop');
  const pages = await openPages(t, urls.slice(0, 2));
  for (const item of ['tea', '<b>milk</b>']) {
    await pages[0].fill('input', item);
    await pages[0].keyboard.press('Enter');
  }
  await allShow(pages, items, ['<b>milk</b>', 'tea']);
  await pages[1].getByLabel('Remove tea').click();
  await allShow(pages, items, ['<b>milk</b>']);

  // The printed link signs in to the dashboard, which follows its node through a restart.
  const { host, password } = new URL(dashboards[1]);
  await signIn(pages[1], host, password);
  await allShow([pages[1]], status, /^3 nodes/);
  await allShow([pages[1]], (page) => page.title(), /node-2/);
  press('2');
  await allShow([pages[1]], status, /^1 node/);
}));
