// Awareness states and documents without a token, with each supported version of both providers.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import * as hocuspocus4 from '@hocuspocus/provider';
import * as hocuspocus2 from 'hocuspocus-provider-2';
import * as hocuspocus3 from 'hocuspocus-provider-3';
import WebSocket from 'ws';
import * as websocket2 from 'y-websocket';
import * as websocket3 from 'y-websocket-3';
import * as Y from 'yjs';
import { withLogs } from '../../browser/tests/nodes.js';
import { eventually } from '../../browser/tests/wait.js';
import { saved, startCluster, startNode } from './support.js';

process.setMaxListeners(0);

const backend = createServer((request, response) => {
  const role = request.headers.authorization?.slice('Bearer '.length) ?? request.headers.cookie;
  if (role === 'writer' || role === 'reader') response.end(JSON.stringify({ write: role === 'writer' }));
  else response.writeHead(401).end();
});
await once(backend.listen(0, '127.0.0.1').unref(), 'listening');
const guarded = await startNode('--http-ask', `http://127.0.0.1:${backend.address().port}/may`);
const [a, b] = await startCluster(2);

/** A WebSocket class that records its instances in `sockets`. */
function socketClass(sockets, cookie) {
  return class extends WebSocket {
    constructor(address) {
      super(address, { headers: cookie ? { cookie } : {} });
      sockets.push(this.on('error', () => {}));
    }
  };
}

const websocket = ({ WebsocketProvider }) => (t, { url }, name, { cookie, ...options } = {}) => {
  const [doc, sockets] = [new Y.Doc(), []];
  const provider = new WebsocketProvider(url, name, doc, { WebSocketPolyfill: socketClass(sockets, cookie), disableBc: true, ...options });
  t.after(() => [provider, doc].forEach((it) => it.destroy()));
  const move = (node) => (provider.serverUrl = node.url);
  return Object.assign(provider, { sockets, move });
};

const hocuspocus = ({ HocuspocusProvider, HocuspocusProviderWebsocket }) => (t, { url }, name, { cookie, ...options } = {}) => {
  const [doc, sockets, refusals] = [new Y.Doc(), [], []];
  const socket = options.websocketProvider
    ?? new HocuspocusProviderWebsocket({ url, WebSocketPolyfill: socketClass(sockets, cookie), delay: 100, minDelay: 100, maxDelay: 300 });
  const provider = new HocuspocusProvider({ name, document: doc, websocketProvider: socket, broadcast: false, ...options });
  provider.on('authenticationFailed', ({ reason }) => refusals.push(reason));
  provider.attach?.();
  t.after(() => [provider, socket].forEach((it) => it.destroy()));
  const move = (node) => (socket.configuration.url = node.url);
  return Object.assign(provider, { doc, socket, sockets, refusals, move, closes: refusals });
};

const HOCUSPOCUS = { 'hocuspocus 2': hocuspocus(hocuspocus2), 'hocuspocus 3': hocuspocus(hocuspocus3), 'hocuspocus 4': hocuspocus(hocuspocus4) };
const CLIENTS = { 'y-websocket 2': websocket(websocket2), 'y-websocket 3': websocket(websocket3), ...HOCUSPOCUS };
const watch = CLIENTS['y-websocket 3'];

const synced = (provider) => eventually(() => (assert.ok(provider.synced, 'not synced'), provider));
const stateOf = (owner, viewer) => viewer.awareness.getStates().get(owner.doc.clientID);
const shows = (viewer, owner, field, value) => eventually(() => assert.ok(stateOf(owner, viewer)?.[field] === value, `no ${field}`));
const hides = (viewer, owner) => eventually(() => assert.equal(stateOf(owner, viewer), undefined));

async function editArrives(from, to, key) {
  from.doc.getMap('shapes').set(key, 1);
  await eventually(() => assert.ok(to.doc.getMap('shapes').has(key), `the edit ${key} is lost`));
}

/** Stops the client's own timers for awareness, whose renewals and timeouts would hide a lost message. */
function withoutRenewal(provider) {
  clearInterval(provider.awareness._checkInterval);
  return provider;
}

/** Makes the client reconnect, while the node sees neither a close nor a response on the old connection. */
function loseConnection(t, provider) {
  const old = provider.sockets.at(-1);
  old._socket.removeAllListeners('data').pause();
  old.close = () => {};
  t.after(() => old.terminate());
  if (old.onclose) old.onclose({ code: 1006 });
  else provider.socket.onClose({ event: { code: 1006 } });
}

for (const [version, open] of Object.entries(CLIENTS)) describe(version, { concurrency: true }, () => {
  const room = (name) => `${name}-${version.replace(' ', '')}`;

  test('a large selection reaches another node, and an oversized one is only dropped', withLogs(async (t) => {
    const [user, viewer] = [open(t, a, room('large')), open(t, b, room('large'))];
    user.awareness.setLocalStateField('selected', 'x'.repeat(600_000)); // sent before the node has granted the document
    await editArrives(user, viewer, 'first');
    await eventually(() => assert.match(a.log, /dropped an awareness state.*the limit is 524288/));
    const selected = Array.from({ length: 10_000 }, (_, shape) => `shape:${String(shape).padStart(21, 's')}`);
    user.awareness.setLocalState({ selected, avatar: 'a'.repeat(50_000) });
    await eventually(() => assert.equal(stateOf(user, viewer)?.selected?.length, 10_000));
    user.awareness.setLocalState(['not an object']);
    await editArrives(user, viewer, 'second');
    await editArrives(viewer, user, 'third');
    assert.deepEqual([user.sockets.length, viewer.sockets.length], [1, 1]);
  }));

  test('a read-only client keeps its connection, and a client that stops reading keeps saving', withLogs(async (t) => {
    const [reader, writer, other] = await Promise.all(['reader', 'writer', 'writer'].map((cookie) => synced(open(t, guarded, room('slow'), { cookie }))));
    writer.sockets[0]._socket.pause();
    reader.awareness.setLocalState({ pad: 'x'.repeat(600_000) });
    for (let round = 0; round < 100; round++) {
      reader.awareness.setLocalState({ round, pad: 'x'.repeat(100_000) });
      while (stateOf(reader, other)?.round !== round && reader.synced) await sleep(1);
    }
    await editArrives(writer, reader, 'box');
    writer.sockets[0]._socket.resume();
    await shows(writer, reader, 'round', 99);
    assert.deepEqual([reader.sockets.length, writer.sockets.length], [1, 1]);
  }));

  test('a client that connects without a state owns only the cursor that it sets later', withLogs(async (t) => {
    const first = withoutRenewal(watch(t, a, room('late')));
    first.awareness.setLocalState({ name: 'first' });
    await synced(first);
    const late = open(t, a, room('late'));
    late.awareness.setLocalState(null);
    await shows(late, first, 'name', 'first');
    late.awareness.setLocalState({ name: 'late' });
    await shows(first, late, 'name', 'late');
    const viewer = withoutRenewal(watch(t, b, room('late')));
    await shows(viewer, late, 'name', 'late');
    (late.socket ?? late).shouldConnect = false;
    late.sockets[0].terminate();
    await hides(viewer, late);
    await shows(viewer, first, 'name', 'first');
  }));

  test('another connection can neither replace nor remove a cursor', withLogs(async (t) => {
    const [owner, viewer] = [open(t, a, room('owned')), watch(t, a, room('owned'))].map(withoutRenewal);
    owner.awareness.setLocalState({ name: 'owner' });
    await shows(viewer, owner, 'name', 'owner');
    const seen = new Set();
    viewer.awareness.on('update', () => seen.add(stateOf(owner, viewer)?.name));
    const others = [a, b].map((node) => {
      const other = watch(t, node, room('owned'));
      other.doc.clientID = other.awareness.clientID = owner.doc.clientID;
      other.awareness.meta.set(owner.doc.clientID, { clock: 100, lastUpdated: Date.now() });
      other.awareness.setLocalState({ name: 'other' });
      return other;
    });
    await Promise.all(others.map(synced));
    await sleep(4000); // longer than a silent owner keeps its cursor
    for (const other of others) other.destroy();
    owner.awareness.setLocalStateField('moved', true);
    await shows(viewer, owner, 'moved', true);
    assert.deepEqual([...seen], ['owner']);
  }));

  test('a client gets its cursor back after a reconnect', withLogs(async (t) => {
    const [user, ...viewers] = [open(t, a, room('back')), watch(t, a, room('back')), watch(t, b, room('back'))].map(withoutRenewal);
    user.awareness.setLocalState({ step: 0 });
    for (const viewer of viewers) await shows(viewer, user, 'step', 0);
    const clocks = () => viewers.map((viewer) => viewer.awareness.meta.get(user.doc.clientID).clock);
    for (const [step, [node, isSilent]] of [[a, false], [b, false], [b, true], [a, true]].entries()) {
      const before = clocks();
      user.move(node);
      if (isSilent) loseConnection(t, user);
      else user.sockets.at(-1).terminate();
      await eventually(() => assert.ok(clocks().every((clock, index) => clock > before[index]), `not back after step ${step}`));
      for (const viewer of viewers) await shows(viewer, user, 'step', step);
      user.awareness.setLocalState({ step: step + 1 });
      for (const viewer of viewers) await shows(viewer, user, 'step', step + 1);
    }
  }));

  if (!(version in HOCUSPOCUS)) return;

  test('without a token, the backend still decides', withLogs(async (t) => {
    const join = (options) => open(t, guarded, room('token'), options);
    const [writer, reader, stranger] = [join({ cookie: 'writer' }), join({ cookie: 'reader' }), join({})];
    const wrongToken = join({ cookie: 'writer', token: 'wrong', forceSyncInterval: 50 });
    const slowToken = join({ token: () => sleep(200, 'writer'), forceSyncInterval: 50 });
    for (const client of [reader, stranger, wrongToken]) client.doc.getMap('shapes').set('refused', 1);
    await editArrives(writer, reader, 'box');
    await editArrives(slowToken, writer, 'circle');
    await saved(writer);
    for (const client of [stranger, wrongToken]) await eventually(() => assert.match(client.refusals.join(), /^401/));
    await sleep(300);
    for (const client of [stranger, wrongToken]) assert.ok(!client.doc.getMap('shapes').has('box'));
    assert.deepEqual([writer.doc.getMap('shapes').toJSON(), slowToken.refusals], [{ box: 1, circle: 1 }, []]);
  }));

  test('only open documents count towards the limit of a socket', withLogs(async (t) => {
    const first = await saved(open(t, a, room('many')));
    const join = (name) => open(t, a, room(name), { websocketProvider: first.socket });
    for (let index = 0; index < 250; index++) {
      const brief = join(`brief${index}`);
      await sleep(0); // it has sent its first messages, and closes before it has synced
      brief.destroy();
    }
    const kept = [];
    while (kept.length < 99) kept.push(join(`kept${kept.length}`));
    await Promise.all(kept.map(saved));
    const surplus = join('surplus');
    await eventually(() => assert.match(surplus.refusals.join(), /100 documents/));
    kept[0].destroy();
    await saved(join('next'));
    assert.equal(first.sockets.length, 1);
  }));
});

test('the cursor of a browser tab disappears with its connection, although another tab has relayed it', withLogs(async (t) => {
  const viewer = withoutRenewal(watch(t, a, 'tabs'));
  const first = await synced(watch(t, a, 'tabs', { disableBc: false }));
  const second = watch(t, a, 'tabs', { disableBc: false });
  second.awareness.setLocalState({ name: 'second' });
  await shows(viewer, second, 'name', 'second');
  await editArrives(await synced(second), viewer, 'box');
  [first, second].forEach(withoutRenewal);
  second.shouldConnect = false;
  second.disconnectBc = () => {}; // a closed tab says nothing
  second.awareness.off('update', second._awarenessUpdateHandler);
  second.sockets[0].terminate();
  await hides(viewer, second);
}));
