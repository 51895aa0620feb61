// `cargo xtask live`: editors type in Chromium while nodes are killed. The variable MINUTES says for how long.
//
// A browser would send a lost edit again, and so hide the loss. After each kill the browsers therefore cannot reconnect
// until a new client has checked that the surviving nodes have every confirmed character.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { extname, join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { home, withLogs } from '../../browser/tests/nodes.js';
import { openPages, status } from '../../browser/tests/pages.js';
import { allAgree, allShow, eventually } from '../../browser/tests/wait.js';
import { load, open, saved, startCluster, startHocuspocus, startNode } from '../../yjs/tests/support.js';

const KILL_INTERVAL = 10_000;
const KEY_INTERVAL = 200;
const KILLS = Math.ceil((Number(process.env.MINUTES) * 60_000) / KILL_INTERVAL);
const EDITORS = ['TipTap', 'Quill', 'CodeMirror'];
/** Each editor has two windows, which type one of these letters each. No XML tag contains them. */
const LETTERS = ['X', 'Y'];

const count = (text, letter) => text.split(letter).length - 1;
const textOf = (doc) => `${doc.getXmlFragment('default')}${doc.getText('text')}`;
const printRow = (name, ...cells) => console.log(name.padEnd(34) + cells.map((cell) => String(cell).padStart(11)).join(''));

/** Serves the example's pages and those of this folder. Each page starts on another node. */
async function servePages(nodes) {
  const folders = ['../../../examples/collaborative_editor/public', '..'];
  const origins = nodes.map((node) => node.http);
  const server = createServer((request, response) => {
    const { pathname } = new URL(request.url, 'http://localhost');
    if (pathname === '/status') {
      origins.push(origins.shift());
      return response.end(JSON.stringify({ nodes: origins }));
    }
    const file = folders.map((folder) => new URL(folder + pathname, import.meta.url)).find(existsSync);
    const type = { '.html': 'text/html', '.css': 'text/css' }[extname(pathname)] ?? 'text/javascript';
    response.writeHead(file ? 200 : 404, { 'content-type': type }).end(file && readFileSync(file));
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return `http://127.0.0.1:${server.address().port}`;
}

/** Runs in a page. Records how many of its letters it had whenever it showed "Saved". */
async function instrument(letter) {
  const { provider, editor } = await import(document.querySelector('script[type=module]').src);
  const label = document.querySelector('#status');
  Object.assign(window, { editor, confirmed: 0 });
  new MutationObserver(() => {
    if (label.textContent === 'Saved') window.confirmed = Math.max(window.confirmed, editor.getText().split(letter).length - 1);
  }).observe(label, { childList: true });
  provider.configuration.websocketProvider.setConfiguration({
    WebSocketPolyfill: function (url) {
      return new WebSocket(window.deadNode ?? url);
    },
  });
}

async function pressKey(window) {
  const { keyboard } = window.page;
  await keyboard.press(window.letter);
  if (++window.typed % 7 === 0) {
    await keyboard.press('Space');
    // On a slow machine, a window that never pauses would never show "Saved".
    for (let tries = 0; tries < 5 && (await status(window.page)) !== 'Saved'; tries++) await sleep(KEY_INTERVAL);
  }
  if (window.typed % 20 === 0 && window.name !== 'CodeMirror') await keyboard.press('Control+b');
}

/** Waits until each of the nodes has all confirmed characters. Returns the texts. */
function checkNothingLost(t, nodes, windows) {
  return Promise.all(windows.map(async (window) => {
    window.confirmed = await window.page.evaluate('confirmed');
    return Promise.all(nodes.map((node) => eventually(async () => {
      const text = textOf(await load(t, `${node.url}/doc`, window.name));
      window.stored = count(text, window.letter);
      assert.ok(window.stored >= window.confirmed, `${node.data} lacks ${window.confirmed - window.stored} confirmed characters of ${window.name}`);
      return text;
    })));
  }));
}

test('no confirmed character is lost, and all editors end equal', withLogs(async (t) => {
  const nodes = await startCluster(3, '--http-yjs', '/doc/*');
  const site = await servePages(nodes);
  const windows = EDITORS.flatMap((name) => LETTERS.map((letter) => ({ name, letter, typed: 0 })));
  const pages = await openPages(t, windows.map(({ name }) => `${site}/${name === 'TipTap' ? 'tiptap' : 'tests/page'}.html?doc=${name}`));
  const pagesOf = (editor) => pages.filter((_, index) => windows[index].name === editor);
  const shown = (page) => page.evaluate('editor.getText()');
  const redirect = (url) => Promise.all(pages.map((page) => page.evaluate((to) => (window.deadNode = to), url)));
  await Promise.all(pages.map((page, index) => page.evaluate(instrument, windows[index].letter)));
  for (const [index, page] of pages.entries()) {
    await page.click('[contenteditable=true]');
    await pressKey(Object.assign(windows[index], { page }));
    await allAgree(pagesOf(windows[index].name), shown);
  }

  console.log(`${windows.length} windows type on ${nodes.length} nodes`);
  let isTyping = true;
  const typing = Promise.all(windows.map(async (window) => {
    while (isTyping) await Promise.all([pressKey(window), sleep(KEY_INTERVAL * (0.5 + Math.random()))]);
  }));
  try {
    let due = sleep(KILL_INTERVAL);
    for (let kill = 1; kill <= KILLS; kill++) {
      await due;
      // Without new confirmations, a kill would prove nothing.
      for (const { page, confirmed = 1 } of windows) {
        await eventually(async () => assert.ok((await page.evaluate('confirmed')) > confirmed, `${page.url()} shows ${await status(page)}`));
      }
      due = kill < KILLS && sleep(KILL_INTERVAL);
      // The order shifts, so that each node loses its folder in turn.
      const victim = nodes[(kill + Math.floor((kill - 1) / 3)) % 3];
      await redirect(victim.url);
      await victim.kill();
      if (kill % 3 === 0) rmSync(join(home, victim.data), { recursive: true });
      await checkNothingLost(t, nodes.filter((node) => node !== victim), windows);
      await redirect(null);
      await victim.start();
      const total = windows.reduce((sum, window) => sum + window.confirmed, 0);
      console.log(`kill ${kill} of ${KILLS}${kill % 3 ? '' : ', folder removed'}: the other nodes have all ${total} confirmed characters`);
    }
  } finally {
    isTyping = false;
    await typing;
  }

  await allShow(pages, status, 'Saved');
  for (const name of EDITORS) await allAgree(pagesOf(name), shown);
  await eventually(async () => {
    for (const [index, texts] of (await checkNothingLost(t, nodes, windows)).entries()) {
      assert.equal(new Set(texts).size, 1, 'the nodes differ');
      assert.equal(texts[0].replace(/<.*?>/g, '').trim(), (await shown(pages[index])).trim());
    }
  });
  printRow('Characters', 'typed', 'confirmed', 'stored');
  for (const { name, letter, typed, confirmed, stored } of windows) printRow(`${name}, window ${letter}`, typed, confirmed, stored);
  await Promise.all(nodes.map((node) => node.kill()));
}));

test('type, wait for "saved", SIGKILL, close the client, restart', withLogs(async (t) => {
  const sentence = 'This sentence was confirmed.';
  printRow('Characters', 'confirmed', 'lost');
  for (const [name, start] of [['numax, one node', startNode], ['hocuspocus, default settings', startHocuspocus]]) {
    const server = await start();
    const provider = await saved(open(t, server.url, 'plan'));
    for (const key of sentence) provider.text.insert(provider.text.length, key);
    await saved(provider);
    await server.kill();
    provider.stop();
    await server.start();
    const kept = textOf(await load(t, server.url, 'plan'));
    printRow(name, sentence.length, sentence.length - kept.length);
    if (start === startNode) assert.equal(kept, sentence);
  }
}));
