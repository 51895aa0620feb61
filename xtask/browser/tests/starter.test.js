import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dev, numax, withLogs } from './nodes.js';
import { clickTwice, openPages, signIn, status } from './pages.js';
import { allShow } from './wait.js';

const items = (page) => page.locator('li span').allTextContents();

test('the page of a new project follows changes on another node', withLogs(async (t) => {
  await numax('new', 'shop', '--lang', 'js');
  const { urls, dashboards, press } = await dev('shop');
  const pages = await openPages(t, urls.slice(0, 2));
  await pages[0].waitForSelector('form button:enabled');
  for (const item of ['tea', '<b>milk</b>']) {
    await pages[0].fill('input', item);
    await pages[0].keyboard.press('Enter');
  }
  await allShow(pages, items, ['<b>milk</b>', 'tea']);
  await clickTwice(pages[1].getByLabel('Remove <b>milk</b>'));
  await allShow(pages, items, ['tea']);

  // A change that is made offline shows at once, and arrives later.
  await pages[0].context().setOffline(true);
  await pages[0].fill('input', 'Bread');
  await clickTwice(pages[0].getByRole('button', { name: 'Add' }));
  assert.equal(await pages[0].locator('input:invalid').count(), 0);
  await allShow([pages[0]], (page) => page.locator('li.waiting span').allTextContents(), ['bread']);
  await allShow([pages[0]], (page) => page.textContent('output'), /^Offline/);
  await pages[0].context().setOffline(false);
  await allShow(pages, items, ['bread', 'tea']);
  await allShow(pages, (page) => page.locator('li.waiting, output:not(:empty)').count(), 0);

  // No URL can name the item "..", so the module refuses the request.
  await pages[0].fill('input', '..');
  await pages[0].keyboard.press('Enter');
  await allShow([pages[0]], (page) => page.textContent('output'), /^PUT \/: /);
  await pages[0].getByRole('button', { name: 'Discard the change' }).click();
  await allShow([pages[0]], (page) => page.textContent('output'), '');

  // The printed link signs in to the dashboard, which follows its node through a restart.
  const { host, password } = new URL(dashboards[1]);
  await signIn(pages[1], host, password);
  await allShow([pages[1]], status, /^3 nodes/);
  await allShow([pages[1]], (page) => page.title(), /node-2/);
  press('2');
  await allShow([pages[1]], status, /^1 node/);
}));
