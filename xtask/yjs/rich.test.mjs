// Seeded random histories of every kind of Yjs content: `node rich.test.mjs URL URL`. SEEDS sets their number.
// The reference is a Yjs document that gets the editors' updates directly.

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import WebSocket from 'ws';
import { WebsocketProvider } from 'y-websocket';
import * as Y from 'yjs';
import { WORDS, content, contentOf, edit, generator, parts } from './tests/random-edits.js';

const urls = process.argv.slice(2);
const SEEDS = Number(process.env.SEEDS ?? 4);

const hex = (bytes) => ({ hex: Buffer.from(bytes).toString('hex') });
const unhex = (shown) => new Uint8Array(typeof shown === 'string' ? Buffer.from(shown) : Buffer.from(shown.hex, 'hex'));

async function call(url, name, ...args) {
  const response = await fetch(url, { method: 'POST', body: JSON.stringify([{ call: `docs.${name}`, args }]) });
  const [result] = await response.json();
  assert.equal(result.fails, undefined, result.why);
  return result.gives;
}

async function untilEqual(read) {
  const deadline = Date.now() + 60_000;
  for (;;) {
    const [wanted, ...others] = await read();
    if (others.every((other) => isDeepStrictEqual(other, wanted))) return;
    if (Date.now() > deadline) others.forEach((other) => assert.deepEqual(other, wanted));
    await sleep(50);
  }
}

/** Three editors exchange updates through the `docs` interface. The document starts as a plain one. */
async function history(seed) {
  const [key, random, direct] = [`rich${seed}`, generator(seed), []];
  const editors = [0, 1, 2].map((index) => {
    const doc = new Y.Doc({ gc: index !== 2 });
    doc.clientID = random(2 ** 32);
    doc.on('update', (update, origin) => origin !== 'node' && direct.push(update));
    return { doc, undo: index === 0 ? new Y.UndoManager(Object.values(parts(doc)), { captureTimeout: 0 }) : null };
  });
  const push = async (doc, url) => {
    const known = random(5) ? unhex(await call(url, 'state-vector', key)) : undefined;
    await call(url, 'apply-update', key, hex(Y.encodeStateAsUpdate(doc, known)));
  };
  for (let step = 0; step < 100; step++) {
    const [{ doc, undo }, url] = [editors[random(3)], urls[random(urls.length)]];
    if (step < 8) doc.getText('text').insert(0, WORDS[random(WORDS.length)]);
    else for (let count = random(8); count > 0; count--) edit(Object.values(parts(doc))[random(5)], random);
    if (random(4) === 0) undo?.undo();
    if (random(3)) await push(doc, url);
    if (random(2)) Y.applyUpdate(doc, unhex(await call(url, 'diff', key, hex(Y.encodeStateVector(doc)))), 'node');
  }
  for (const { doc } of editors) await push(doc, urls[0]);
  const views = async (url) => [JSON.parse(await call(url, 'json', key)), contentOf([unhex(await call(url, 'diff', key, null))])];
  await untilEqual(async () => [contentOf(direct), ...(await Promise.all(urls.map(views))).flat()]);
}

async function liveEditors() {
  const options = { WebSocketPolyfill: WebSocket, disableBc: true };
  const open = (url) => new WebsocketProvider(`${url.replace('http', 'ws')}live`, 'doc', new Y.Doc(), options);
  const [editors, random] = [urls.map(open), generator(1)];
  const agree = () => untilEqual(() => editors.map((editor) => content(editor.doc)));
  for (let round = 0; round < 60; round++) {
    for (const { doc } of editors) edit(Object.values(parts(doc))[random(5)], random);
    if (round % 10 === 0) await agree();
  }
  await agree();
  await call(urls[0], 'set', 'paper', 'quill', 'from a guest');
  await untilEqual(() => ['from a guest', ...editors.map(({ doc }) => doc.getText('quill').toString())]);
  await untilEqual(async () => [content(editors[0].doc), JSON.parse(await call(urls[1], 'json', 'paper'))]);
  await assert.rejects(call(urls[0], 'insert', 'paper', 'default', 0, 'x'), /is not a text/);

  // More than a batch holds, in one message.
  const { quill, list } = parts(editors[0].doc);
  editors[0].doc.transact(() => {
    quill.insertEmbed(0, { image: 'x'.repeat(2 << 20) });
    quill.insert(0, 'a😀'.repeat(400_000));
    list.push(Array.from({ length: 20_000 }, (_, row) => ({ row, name: 'y'.repeat(20) })));
  });
  await agree();
  editors.push(open(urls[1]));
  await agree();
  await call(urls[1], 'clear', 'paper');
  await untilEqual(() => [{}, ...editors.map((editor) => content(editor.doc))]);
}

for (let seed = 1; seed <= SEEDS; seed++) {
  await history(seed).catch((cause) => Promise.reject(new Error(`seed ${seed}`, { cause })));
}
await liveEditors();
console.log(`${SEEDS} histories and live editors agree with Yjs`);
process.exit(0);
