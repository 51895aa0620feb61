// Measures what one changed row among 5,000 costs a client, and how soon a browser on another node shows it.
// Run it in xtask/browser: NUMAX=path/to/numax node tests/client-cost.js. The variable ROWS sets another number of rows.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Balancer } from './balancer.js';
import { launchBrowser, load, openProfile, sql, startCluster } from './client-setup.js';
import { allShow } from './wait.js';

const ROWS = Number(process.env.ROWS ?? 5000);
const ROWS_PER_REQUEST = 500;
const EDITS = 41;

test(`one changed row among ${ROWS}`, async (t) => {
  const { urls } = await startCluster();
  for (let first = 0; first < ROWS; first += ROWS_PER_REQUEST) {
    const values = Array.from({ length: Math.min(ROWS_PER_REQUEST, ROWS - first) }, (_, index) => `('cost', 'n${first + index}', 'A note of ordinary length', 0)`);
    await sql(urls[0], [`INSERT INTO notes VALUES ${values} ON CONFLICT DO NOTHING`]);
  }
  const browser = await launchBrowser();
  const tabs = [];
  for (const url of urls.slice(0, 2)) {
    const proxy = await new Balancer().start(t, [url]);
    const profile = await openProfile(t, browser, proxy.url);
    await profile.signIn('cost');
    tabs.push(await profile.openTab('cost'));
  }
  t.after(() => browser.close());
  const [sender, receiver] = tabs;
  let bytes = 0;
  receiver.on('websocket', (socket) => socket.on('framereceived', ({ payload }) => (bytes += Buffer.byteLength(payload))));
  await load(receiver, 'cost');
  await allShow(tabs, (tab) => tab.evaluate('[notes.get().state, notes.get().rows.length]'), ['live', ROWS]);
  const wholeBytes = bytes;

  const delays = [];
  for (let edit = 0; edit < EDITS; edit++) {
    const row = { id: `n${(edit * 101) % ROWS}`, text: `An edited note, number ${edit}` };
    await receiver.evaluate(({ text }) => {
      window.shownAt = new Promise((resolve) => {
        const stop = window.notes.subscribe(({ rows }) => {
          if (!rows.some((each) => each.text === text)) return;
          resolve(Date.now());
          stop();
        });
      });
    }, row);
    const sentAt = await sender.evaluate(({ id, text }) => {
      const now = Date.now();
      const statement = ["UPDATE notes SET text = ? WHERE owner = 'cost' AND id = ?", text, id];
      window.client.send('POST', '/sql', [statement], [window.notes.update({ id, text })]);
      return now;
    }, row);
    delays.push((await receiver.evaluate('shownAt')) - sentAt);
    await sleep(300);
  }
  const bytesPerEdit = Math.round((bytes - wholeBytes) / EDITS);
  delays.sort((a, b) => a - b);
  console.log(`whole result: ${wholeBytes} bytes; one changed row: ${bytesPerEdit} bytes`);
  console.log(`browser to browser: median ${delays[EDITS >> 1]} ms, max ${delays.at(-1)} ms (${EDITS} edits)`);
  assert.ok(bytesPerEdit < 1000);
});
