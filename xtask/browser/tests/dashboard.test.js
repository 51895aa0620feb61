import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';
import { copyExample, dev, withLogs } from './nodes.js';
import { openPages, status } from './pages.js';
import { allShow, eventually } from './wait.js';

const totals = (page) => page.locator('dd').allTextContents();

test('an order runs a handler on another node, which updates the pages and calls the webhook', withLogs(async (t) => {
  const received = new Map();
  let responseStatus = 204;
  const webhook = createServer(async (request, response) => {
    received.set(request.headers['idempotency-key'], await json(request));
    response.writeHead(responseStatus).end();
  });
  await once(webhook.listen(0, '127.0.0.1').unref(), 'listening');
  const url = `http://127.0.0.1:${webhook.address().port}`;
  const project = copyExample('reactive_dashboard');
  const policy = `${project}/policy.toml`;
  writeFileSync(policy, readFileSync(policy, 'utf8').replace('http://127.0.0.1:8099', url));

  const { urls } = await dev(project, '--env', `WEBHOOK_URL=${url}`);
  const pages = await openPages(t, urls);
  await allShow(pages, status, /live/i);
  await pages[0].click('#latte button');
  await allShow(pages, totals, ['1', '$5', '1']);

  // A failed webhook is retried, and its order is counted once.
  responseStatus = 503;
  await pages[1].click('#tea button');
  await eventually(() => assert.equal(received.size, 2));
  await allShow(pages, totals, ['2', '$9', '1']);
  responseStatus = 204;
  await allShow(pages, totals, ['2', '$9', '2']);

  const { product, origin, worker } = [...received.values()][1];
  assert.equal(product, 'tea');
  assert.equal(origin, (await (await fetch(`${urls[1]}/status`)).json()).node);
  assert.notEqual(worker, origin);
  const latest = (page) => page.locator('tr:first-child td').allTextContents();
  await allShow(pages, latest, ['tea', origin.slice(0, 6), worker.slice(0, 6), 'Delivered']);
  assert.equal((await fetch(`${urls[0]}/orders/soup`, { method: 'POST' })).status, 404);
}));
