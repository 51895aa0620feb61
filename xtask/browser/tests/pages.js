// Opens pages in the Chromium on PATH, or in the browser named by the variable CHROMIUM.

import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { chromium } from 'playwright-core';
import { TIMEOUT, eventually } from './wait.js';

/** Opens each URL in its own browser context, so that pages share data only through the nodes. */
export async function openPages(t, urls) {
  const executablePath = process.env.CHROMIUM ?? execSync('command -v chromium').toString().trim();
  const browser = await chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic'] });
  const errors = [];
  t.after(async () => {
    await browser.close();
    assert.deepEqual(errors, []);
  });
  return Promise.all(urls.map(async (url) => {
    const context = await browser.newContext({ viewport: { width: 400, height: 700 } });
    context.setDefaultTimeout(TIMEOUT);
    context.on('weberror', (event) => errors.push(event.error()));
    return open(context, url);
  }));
}

/** Opens the page's address in another tab, which shares its cookies, its storage and its connections. */
export const openTab = (page) => open(page.context(), page.url());

async function open(context, url) {
  const page = await context.newPage();
  page.socketsOpened = 0;
  page.on('websocket', () => page.socketsOpened++);
  page.on('dialog', (dialog) => dialog.accept());
  await page.goto(url);
  return page;
}

/** Clicks twice in one place. The page has time to change in between, so the second click can hit another element. */
export async function clickTwice(element) {
  await element.click({ trial: true });
  await element.hover();
  const { mouse } = element.page();
  for (const clickCount of [1, 2]) {
    await mouse.down({ clickCount });
    await mouse.up({ clickCount });
    await sleep(300);
  }
}

/** Whether the user can see the whole element without scrolling. */
export async function isOnScreen(element) {
  const box = await element.boundingBox();
  return box?.height > 0 && box.y >= 0 && box.y + box.height <= element.page().viewportSize().height + 1;
}

/** Opens the operator's dashboard with a link that contains the token, as `numax dev` prints it. */
export async function signIn(page, address, token) {
  await page.goto(`http://anyone:${token}@${address}/`, { waitUntil: 'commit' });
  const loaded = [`http://${address}/cluster`, 'complete'];
  await eventually(async () => assert.deepEqual(await page.evaluate('[document.baseURI, document.readyState]'), loaded));
}

export const status = (page) => page.textContent('#status');

/**
 * Prints the time from a DOM event in the sender until the receiver's DOM has the text that `edit` entered.
 * It asserts no limit. `cargo xtask bench todo` does, on the samples in the file that DELAYS_FILE names.
 */
export async function printLatency(name, { sender, event, receiver, edit }) {
  await sender.evaluate((type) => addEventListener(type, () => (window.sentAt = Date.now()), true), event);
  const times = [];
  for (let round = 0; round < 15; round++) {
    const marker = `sample${round};`;
    await receiver.evaluate((text) => {
      window.receivedAt = 0;
      new MutationObserver((_, observer) => {
        const fields = [...document.querySelectorAll('textarea')].map((field) => field.value);
        if (![document.body.textContent, ...fields].join().includes(text)) return;
        window.receivedAt = Date.now();
        observer.disconnect();
      }).observe(document.body, { subtree: true, childList: true, characterData: true });
    }, marker);
    await edit(marker);
    await sleep(100); // polling would compete with the edit for the CPU
    const receivedAt = await eventually(async () => (await receiver.evaluate('receivedAt')) || assert.fail(`${marker} did not arrive`));
    times.push(receivedAt - (await sender.evaluate('sentAt')));
  }
  times.sort((a, b) => a - b);
  if (process.env.DELAYS_FILE) writeFileSync(process.env.DELAYS_FILE, JSON.stringify(times));
  console.log(`${name}, browser to browser: median ${times[times.length >> 1]} ms, max ${times.at(-1)} ms (${times.length} edits)`);
}
