// examples/bookings on three nodes, with its page and its mock receiver.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { after, before, test } from 'node:test';
import { copyExample, dev, withLogs } from './nodes.js';
import { clickTwice, isOnScreen, openPages, openTab } from './pages.js';
import { allShow, eventually } from './wait.js';

const lines = [];
let receiver, urls;

before(withLogs(async () => {
  const project = copyExample('bookings');
  receiver = spawn(process.execPath, [`${project}/receiver.mjs`, '0']);
  createInterface(receiver.stdout).on('line', (line) => lines.push(line));
  const origin = await eventually(() => lines.shift() ?? assert.fail('the receiver has not started'));
  const policy = `${project}/policy.toml`;
  writeFileSync(policy, readFileSync(policy, 'utf8').replace('http://127.0.0.1:8099', origin));
  const env = ['ADMIN_TOKEN=admin', 'WEBHOOK_SECRET=secret', `MAIL_URL=${origin}/mail`, `REFUND_URL=${origin}/refunds`];
  ({ urls } = await dev(project, ...env.flatMap((variable) => ['--env', variable])));
}));
after(() => receiver.kill());

let starts = Math.round(Date.now() / 1000) + 7 * 86_400;

/** Adds an event at the end of the list. */
function addEvent(id, seats, title = id) {
  const init = { method: 'PUT', headers: { authorization: 'Bearer admin' }, body: JSON.stringify({ title, seats, starts: starts++ }) };
  return eventually(async () => assert.equal((await fetch(`${urls[0]}/events/${id}`, init)).status, 204));
}

const part = (page, event, selector) => page.locator(`#event-${event} ${selector}`);
const textOf = (event, selector) => (page) => part(page, event, selector).textContent();

async function hold(page, event) {
  await page.fill('input', 'ada@example.com');
  await part(page, event, 'button').click();
}

test('a hold shows on every page, and a payment that reaches every node is confirmed once', withLogs(async (t) => {
  const pages = await openPages(t, urls);
  const title = '<img src=x onerror=fail()> & Tosca';
  await addEvent('opera', 1, title);
  const listing = (page) => page.locator('li h2, li span').allTextContents();
  await allShow(pages, listing, [title, '1 free']);

  await hold(pages[1], 'opera');
  await allShow(pages, listing, [title, 'Sold out']);
  const booking = textOf('opera', '.bookings');
  await allShow([pages[1]], booking, /held until/);
  await pages[1].reload();
  await allShow([pages[1]], booking, /held until/);

  const body = JSON.stringify({ booking: /opera\/\w+/.exec(await booking(pages[1]))[0], payment: 'p1' });
  const headers = { 'x-signature': createHmac('sha256', 'secret').update(body).digest('hex') };
  const pay = (url) => eventually(async () => (await fetch(`${url}/payments`, { method: 'POST', headers, body })).json());
  assert.deepEqual(await Promise.all(urls.map(pay)), Array(3).fill({ result: 'seat' }));
  await allShow([pages[1]], booking, 'Your seat is booked.');
  await eventually(() => assert.match(lines.join('\n'), /^\/mail .*ada@example.com.*Your seat is booked.*$/));
}));

test('a double click holds one seat, also in the seventh tab', withLogs(async (t) => {
  await addEvent('ballet', 5);
  await addEvent('circus', 5);
  // The script that `numax dev` adds keeps a connection in each visible tab, and here all tabs count as visible.
  const [first] = await openPages(t, ['about:blank']);
  await first.context().route('**/__numax/dev.js', (route) => route.abort());
  await first.goto(urls[0]);
  const tabs = [first];
  while (tabs.length < 7) tabs.push(await openTab(first));

  await tabs[6].fill('input', 'ada@example.com');
  await clickTwice(part(tabs[6], 'ballet', 'button'));
  await part(tabs[6], 'circus', 'button').evaluate((button) => [button.click(), button.click()]);
  for (const event of ['circus', 'ballet']) {
    await allShow(tabs, textOf(event, '.bookings'), /^Your seat is held until .*$/);
    await allShow(tabs, textOf(event, 'span'), '4 free');
  }
}));

test('each result stands beside its event', withLogs(async (t) => {
  for (let number = 1; number <= 15; number++) await addEvent(`gig${number}`, 1);
  const [page, rival] = await openPages(t, urls.slice(0, 2));
  await hold(page, 'gig15');
  await allShow([page], textOf('gig15', '.bookings'), /held until/);
  assert.ok(await isOnScreen(part(page, 'gig15', '.bookings')));

  await page.context().setOffline(true);
  await hold(page, 'gig14');
  await allShow([page], textOf('gig14', '.bookings'), 'Your request is waiting. No seat is held yet.');
  await hold(rival, 'gig14');
  await allShow([rival], textOf('gig14', '.bookings'), /held until/);
  await page.context().setOffline(false);
  await allShow([page], textOf('gig14', '.error'), 'You did not get a seat: no seat is on sale.');
  assert.equal(await textOf('gig14', '.bookings')(page), '');
  assert.match(await textOf('gig15', '.bookings')(page), /held until/);
  assert.equal(await textOf('gig15', '.error')(page), '');
}));
