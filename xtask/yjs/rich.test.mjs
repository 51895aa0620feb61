// Seeded random histories of every kind of Yjs content: `node rich.test.mjs URL URL`. SEEDS sets their number.
// The reference is a Yjs document that gets the editors' updates directly.

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import WebSocket from 'ws';
import { WebsocketProvider } from 'y-websocket';
import * as Y from 'yjs';

const urls = process.argv.slice(2);
const SEEDS = Number(process.env.SEEDS ?? 4);
const WORDS = ['a', 'Wörter ', '漢字', '😀', '"\\\n', 'long '.repeat(80)];
const VALUES = [null, true, -7, 1.5, 0.1, 2 ** 40, 'é', { z: [1, { y: null }], a: '' }, new Uint8Array([0, 255])];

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

function generator(seed) {
  let state = Math.imul(seed, 0x9e3779b9);
  return (below) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}

const parts = (doc) => ({
  text: doc.getText('text'),
  quill: doc.getText('quill'),
  map: doc.getMap('map'),
  list: doc.getArray('list'),
  default: doc.getXmlFragment('default'),
});

/** A value as `docs.json` shows it. */
function json(value) {
  const object = (entries) => Object.fromEntries(entries.map(([key, it]) => [key, json(it)]));
  if (value instanceof Y.Text) {
    const delta = [];
    for (const operation of value.toDelta()) {
      const last = delta.at(-1);
      const areStrings = typeof last?.insert === 'string' && typeof operation.insert === 'string';
      if (areStrings && isDeepStrictEqual(last.attributes, operation.attributes)) last.insert += operation.insert;
      else delta.push(operation);
    }
    return delta;
  }
  if (value instanceof Y.XmlElement) {
    return { name: value.nodeName, attrs: object(Object.entries(value.getAttributes())), children: value.toArray().map(json) };
  }
  if (value instanceof Y.Array || value instanceof Y.XmlFragment) return value.toArray().map(json);
  if (value instanceof Y.XmlHook) return object([...value, ['$hook', value.hookName]]);
  if (value instanceof Y.Map) return object([...value]);
  if (value instanceof Y.Doc) return { guid: value.guid };
  return value instanceof Uint8Array ? { base64: Buffer.from(value).toString('base64') } : value;
}

function content(doc) {
  const all = Object.entries(parts(doc)).map(([name, part]) => [name, json(part)]);
  return Object.fromEntries(all.filter(([, part]) => Object.keys(part).length > 0));
}

function contentOf(updates) {
  const doc = new Y.Doc();
  updates.forEach((update) => Y.applyUpdate(doc, update));
  return content(doc);
}

/** Makes one random edit in a shared type or below it. */
function edit(type, random) {
  const pick = (choices) => choices[random(choices.length)];
  const shared = () => pick([new Y.Map(), new Y.Array(), new Y.Text('nested'), new Y.Doc({ guid: `${random(1e9)}` })]);
  const value = () => (random(3) ? pick(VALUES) : shared());
  const child = pick(type instanceof Y.Map ? [...type.values()] : (type.toArray?.() ?? []));
  if (child instanceof Y.AbstractType && random(4)) return edit(child, random);
  if (type instanceof Y.Map) return random(4) ? type.set(pick('abc'), value()) : type.delete(pick('abc'));
  const at = random(type.length + 1);
  const length = random(Math.min(type.length - at, pick([3, 300])) + 1);
  if (random(4) === 0) return type.delete(at, length);
  if (type instanceof Y.Array) return type.insert(at, [value(), value(), value()]);
  if (type instanceof Y.XmlElement && random(3) === 0) return type.setAttribute(pick('xy'), pick(VALUES));
  if (type instanceof Y.XmlFragment) return type.insert(at, [pick([new Y.XmlElement('p'), new Y.XmlText('xml'), new Y.XmlHook('h')])]);
  if (random(3) === 0) return type.format(at, length, pick([{ bold: true }, { bold: null }, { link: { href: '/', n: 1 } }]));
  return random(8) ? type.insert(at, pick(WORDS)) : type.insertEmbed(at, { image: 'x.png' });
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
