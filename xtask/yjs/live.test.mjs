// Live connections to the test guest on each node of a cluster: `node live.test.mjs URL...`.

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import WebSocket from 'ws';
import { WebsocketProvider } from 'y-websocket';
import * as Y from 'yjs';

const urls = process.argv.slice(2);

async function until(what, isDone) {
  const deadline = Date.now() + 60_000;
  while (!(await isDone())) {
    assert.ok(Date.now() < deadline, `timed out waiting for ${what}`);
    await sleep(20);
  }
}

async function call(url, name, ...args) {
  const response = await fetch(url, { method: 'POST', body: JSON.stringify([{ call: name, args }]) });
  const [result] = await response.json();
  assert.equal(result.fails, undefined, result.why);
  return result.gives;
}

async function openFeeds(url) {
  const feed = { socket: new WebSocket(`${url.replace('http', 'ws')}live/feed`), frames: '', events: '' };
  feed.socket.on('message', (text) => (feed.frames += text)).on('close', (code) => (feed.code = code));
  const response = await fetch(`${url}live/feed`);
  assert.equal(response.headers.get('content-type'), 'text/event-stream', url);
  response.body.pipeTo(new WritableStream({ write: (chunk) => void (feed.events += Buffer.from(chunk)) }));
  return feed;
}

function openEditor(url) {
  const options = { WebSocketPolyfill: WebSocket, disableBc: true };
  const provider = new WebsocketProvider(`${url.replace('http', 'ws')}live`, 'doc', new Y.Doc(), options);
  provider.awareness.setLocalStateField('user', { name: 'forged', color: 'red' });
  return provider;
}

const feeds = await Promise.all(urls.map(openFeeds));
const allFeedsHave = (text) => until(text, () => feeds.every((it) => it.frames.includes(text) && it.events.includes(text)));
await allFeedsHave('"ready":true');
for (const [index, feed] of feeds.entries()) {
  feed.socket.send(JSON.stringify([{ call: 'maps.set', args: ['live:m', 'f', `from ${index}`] }]));
  await allFeedsHave(`"value":"from ${index}"`);
  await until('the response', () => feed.frames.includes('"status":200'));
}

const editors = [...urls, urls[0]].map(openEditor);
const texts = editors.map((editor) => editor.doc.getText('text'));
const cursors = (editor) => [...editor.awareness.getStates().values()].filter(({ user }) => user?.name === 'Ada').length;
const allSeeCursors = () => until('cursors', () => editors.every((editor) => cursors(editor) === editors.length - 1));
await allSeeCursors();
const ROUNDS = 30;
for (let round = 0; round < ROUNDS; round++) {
  if (round === 10) editors[0].disconnect();
  if (round === 20) editors[0].connect();
  for (const text of texts) {
    const at = (round * 7) % (text.length + 1);
    text.insert(at, 'äb');
    text.delete(at + 1, 1);
  }
  await sleep(5);
}
await call(urls[0], 'docs.insert', 'paper', 'text', 0, '!');
await until('equal texts', async () => {
  const all = [...texts.map(String), ...(await Promise.all(urls.map((url) => call(url, 'docs.get', 'paper', 'text'))))];
  return all.every((text) => text === all[0] && text.length === ROUNDS * editors.length + 1);
});
for (const editor of editors) editor.awareness.setLocalStateField('moved', true);
await allSeeCursors();
editors.pop().destroy();
await allSeeCursors();

const revoked = new Set();
for (const editor of editors) editor.on('connection-close', (event) => event?.code === 4403 && revoked.add(editor));
await call(urls[0], 'sets.add', 'banned', 'ada');
await until('revoked editors', () => revoked.size === editors.length);
await until('revoked feeds', () => feeds.every((feed) => feed.code === 4403 && feed.events.includes('"closed":4403')));

console.log(`feeds, editors and cursors agree on ${urls.length} nodes`);
process.exit(0);
