// Replaced content is collected as in Yjs, and editors still converge. SEEDS sets the number of random histories.
// With OLDER_NUMAX, one of the three nodes runs that program.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { WebsocketProvider } from 'y-websocket';
import * as Y from 'yjs';
import { Process, freePort, withLogs } from '../../browser/tests/nodes.js';
import { eventually } from '../../browser/tests/wait.js';
import { content, edit, generator, parts } from './random-edits.js';
import { BrowserSocket, load, open, saved } from './support.js';

const SEEDS = Number(process.env.SEEDS ?? 3);

const [addresses, urls] = [[], []];
while (addresses.length < 3) addresses.push(`127.0.0.1:${await freePort()}`);
for (const [index, own] of addresses.entries()) {
  const http = `127.0.0.1:${await freePort()}`;
  const peers = addresses.slice(0, index).flatMap((address) => ['--peer', address]);
  const args = ['run', '--yjs', '--data', `node-${index}`, '--http', http, '--listen', own, ...peers];
  await new Process(args, index === 2 ? process.env.OLDER_NUMAX : undefined).start();
  urls.push(`ws://${http}`);
}

const table = (rows) => Y.Array.from(Array.from({ length: rows }, (_, id) => new Y.Map([['a', id], ['b', `row ${id}`]])));

/** Yjs replaces an emoji when an edit splits it, even if that edit sends no update. So all emoji are compared as replaced. */
const shown = (doc) => JSON.parse(JSON.stringify(content(doc)).replaceAll('😀', '\ufffd\ufffd'));

/** Waits until a new reader gets the reference's content from a node, in at most twice the bytes that Yjs needs. */
async function assertSmall(t, url, name, reference) {
  let bytes;
  await eventually(async () => {
    bytes = 0;
    const onMessage = ({ event }) => (bytes = Math.max(bytes, event?.data.byteLength ?? 0));
    assert.deepEqual(shown(await load(t, url, name, { onMessage })), shown(reference));
  });
  const wanted = Y.encodeStateAsUpdate(reference).length;
  assert.ok(bytes > 0 && bytes <= 2 * wanted, `a reader loads ${bytes} bytes, and ${wanted} from Yjs`);
}

test('a table that is replaced again and again stays small', withLogs(async (t) => {
  const writer = open(t, urls[0], 'table');
  for (let round = 0; round < 20; round++) writer.document.getMap('map').set('rows', table(100));
  await saved(writer);
  for (const url of urls.slice(0, 2)) await assertSmall(t, url, 'table', writer.document);
}));

test('undo restores a collected table, without the row that an offline editor added', withLogs(async (t) => {
  const [writer, offline] = [open(t, urls[0], 'undo'), new Y.Doc()];
  const map = writer.document.getMap('map');
  map.set('rows', table(100));
  const [before, undo] = [content(writer.document), new Y.UndoManager(map)];
  Y.applyUpdate(offline, Y.encodeStateAsUpdate(writer.document));
  offline.getMap('map').get('rows').insert(50, [table(3)]);
  offline.getMap('map').get('rows').get(7).set('a', 'edited');
  map.set('rows', table(1));
  await saved(writer);
  await saved(open(t, urls[1], 'undo', { document: offline }));
  undo.undo();
  await eventually(() => assert.deepEqual([content(writer.document), content(offline)], [before, before]));
  await assertSmall(t, urls[1], 'undo', offline);
}));

/** Connects a document with either provider. Returns the function that disconnects it. */
function connect(t, url, name, doc, isHocuspocus) {
  if (isHocuspocus) return open(t, url, name, { document: doc, awareness: null }).stop;
  const provider = new WebsocketProvider(url, name, doc, { WebSocketPolyfill: BrowserSocket, disableBc: true });
  return () => [provider, provider.awareness].forEach((it) => it.destroy());
}

/** Four editors go offline and change nodes. Two of them undo and redo, and one keeps all deleted content. */
async function history(t, seed) {
  const [name, random, direct] = [`history-${seed}`, generator(seed), []];
  const editors = [0, 1, 2, 3].map((index) => {
    const doc = new Y.Doc({ gc: index !== 3 });
    doc.clientID = random(2 ** 32);
    doc.on('update', (update, _origin, _doc, { local }) => local && direct.push(update));
    const undo = index < 2 ? new Y.UndoManager(Object.values(parts(doc)), { captureTimeout: 0 }) : null;
    return { doc, undo, disconnect: null };
  });
  t.after(() => editors.forEach((editor) => editor.disconnect?.()));
  const reconnect = (editor) => (editor.disconnect ??= connect(t, urls[random(3)], name, editor.doc, random(2)));
  for (let step = 0; step < 150; step++) {
    const editor = editors[random(4)];
    const { map, list } = parts(editor.doc);
    for (let count = random(6); count > 0; count--) edit(Object.values(parts(editor.doc))[random(5)], random);
    if (random(4) === 0) map.set('abc'[random(3)], table(random(60)));
    if (random(8) === 0) list.insert(random(list.length + 1), [table(random(20))]);
    for (let count = random(8) - 4; count > 0; count--) editor.undo?.[random(3) ? 'undo' : 'redo']();
    if (random(5) === 0) editor.disconnect = void editor.disconnect?.();
    else if (random(3) === 0) reconnect(editor);
    await sleep(random(20));
  }
  editors.forEach(reconnect);
  const reference = await eventually(() => {
    const all = new Y.Doc();
    direct.forEach((update) => Y.applyUpdate(all, update));
    for (const { doc } of editors) assert.deepEqual(shown(doc), shown(all));
    return all;
  });
  for (const url of urls.slice(0, 2)) await assertSmall(t, url, name, reference);
  await eventually(async () => assert.deepEqual(shown(await load(t, urls[2], name)), shown(reference)));
}

for (let seed = 1; seed <= SEEDS; seed++) test(`random history ${seed} agrees with Yjs`, withLogs((t) => history(t, seed)));
