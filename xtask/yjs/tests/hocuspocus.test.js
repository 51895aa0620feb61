// `numax run --yjs`, with the providers from npm.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, rmSync, symlinkSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import WebSocket from 'ws';
import { WebsocketProvider } from 'y-websocket';
import * as Y from 'yjs';
import { freePort, home, numax, withLogs } from '../../browser/tests/nodes.js';
import { eventually } from '../../browser/tests/wait.js';
import { load, open, saved, startCluster, startHocuspocus, startNode } from './support.js';
import './copies.test.js';

const metrics = `127.0.0.1:${await freePort()}`;
const node = await startNode('--observability-listen', metrics);

const shows = (text, expected) => eventually(() => assert.equal(String(text), expected));
const refused = (provider, reason) => eventually(() => assert.match(provider.refusal, reason));
const stored = async (...args) => String((await load(...args)).getText('text'));
const users = (provider) => [...provider.awareness.getStates().values()].flatMap(({ user }) => user?.name ?? []);
const content = (doc) => [String(doc.getXmlFragment('default')), doc.getMap('meta').toJSON(), doc.getText('quill').toDelta()];

function writeRichText(doc, words) {
  const paragraph = new Y.XmlElement('paragraph');
  paragraph.insert(0, [new Y.XmlText(words)]);
  doc.getXmlFragment('default').push([paragraph]);
  doc.getMap('meta').set('tags', Y.Array.from(['a', { b: 1 }]));
  doc.getText('quill').insert(0, 'bold', { bold: true });
}

describe('numax run --yjs', { concurrency: true }, () => {
  test('hocuspocus and y-websocket share rich text and cursors', withLogs(async (t) => {
    const name = 'team/plan é';
    const first = open(t, node.url, name);
    const second = new WebsocketProvider(node.url, encodeURI(name), new Y.Doc(), { WebSocketPolyfill: WebSocket, disableBc: true });
    t.after(() => [second, second.doc].forEach((it) => it.destroy()));
    first.setAwarenessField('user', { name: 'Ada' });
    first.sendStateless('ignored');
    writeRichText(first.document, 'one');
    writeRichText(second.doc, 'two');
    await eventually(() => assert.deepEqual(content(first.document), content(second.doc)));
    await eventually(() => assert.deepEqual(users(second), ['Ada']));
    await saved(first);
    await numax('reload', 'yjs', '--data', node.data);
    first.forceSync();
    await saved(first);
    assert.deepEqual(first.closes, []);
    assert.match(await (await fetch(`http://${metrics}/metrics`)).text(), /numax_live_connections\{module="yjs"\} [1-9]/);
    first.destroy();
    await eventually(() => assert.deepEqual(users(second), []));
  }));

  test('one socket carries many documents, and a refusal closes only one', withLogs(async (t) => {
    const discarded = open(t, node.url, 'a');
    const shared = { websocketProvider: discarded.socket };
    discarded.destroy(); // as React's strict mode does; its close message waits in the queue
    const [a, b] = ['a', 'b'].map((name) => open(t, '', name, shared));
    const session = open(t, '', 'a', { ...shared, sessionAwareness: true });
    await refused(open(t, '', '../a', shared), /no segment/);
    await refused(open(t, '', 'c', { ...shared, token: 'a\r\nb: c' }), /control characters/);
    await saved(b);
    b.socket.send(Uint8Array.of(1, 'b'.charCodeAt(0), 0, 2, 3, 9, 9, 9));
    await refused(b, /Yjs update/);
    const large = await saved(open(t, '', 'large', shared));
    large.document.getMap('meta').set('photo', new Uint8Array(4 << 20));
    await refused(large, /limit|too large/);
    assert.ok(large.hasUnsyncedChanges);
    for (let key = 0; key < 100; key++) a.text.insert(0, 'a');
    await saved(a);
    await shows(session.text, 'a'.repeat(100));
    assert.deepEqual([String(b.text), a.closes], ['', []]);
  }));

  test('edits from the offline queue earn no receipt that could confirm a later edit', withLogs(async (t) => {
    const provider = await saved(open(t, node.url, 'offline'));
    let surplus = 0;
    provider.on('message', ({ event }) => {
      const type = new Uint8Array(event.data)[1 + 'offline'.length];
      if (type === 8 && provider.unsyncedChanges === 0) surplus++;
    });
    for (const keys of ['abc', 'd-e', '-f', 'g-']) {
      provider.socket.disconnect();
      await eventually(() => assert.ok(!provider.synced));
      for (const key of keys) {
        if (key === '-') provider.text.delete(0, 1);
        else provider.text.insert(0, key);
      }
      provider.socket.connect();
      await saved(provider);
      assert.equal(await stored(t, node.url, 'offline'), String(provider.text));
    }
    assert.equal(surplus, 0);
  }));

  test('an edit is confirmed only on two nodes, also after a reconnect', withLogs(async (t) => {
    const [a, b] = await startCluster(2);
    const provider = await saved(open(t, a.url, 'plan'));
    await b.kill();
    provider.text.insert(0, 'kept');
    await eventually(async () => assert.equal(await stored(t, a.url, 'plan'), 'kept'));
    assert.ok(provider.hasUnsyncedChanges);
    provider.socket.webSocket.close(); // the next sync has nothing new to write
    await eventually(() => assert.ok(provider.closes.length && provider.synced));
    await sleep(300);
    assert.ok(provider.hasUnsyncedChanges);
    await b.start();
    (await saved(provider)).stop();
    await Promise.all([a.kill(), b.kill()]);
    rmSync(join(home, a.data), { recursive: true });
    await b.start();
    assert.equal(await stored(t, b.url, 'plan'), 'kept');
  }));

  test('by default an edit is confirmed on two nodes, and on one while its peer is down', withLogs(async (t) => {
    const address = `127.0.0.1:${await freePort()}`;
    const a = await startNode('--listen', address);
    const b = await startNode('--listen', '127.0.0.1:0', '--peer', address);
    const provider = await saved(open(t, a.url, 'plan'));
    await eventually(async () => assert.match(await numax('status', '--data', a.data), /2 wanted, 2 available/));
    provider.text.insert(0, 'two');
    await saved(provider);
    await b.kill();
    assert.match(await numax('export', '--data', b.data), /two/);
    provider.text.insert(0, 'one ');
    await saved(provider);
  }));

  test('the backend in http.ask decides, and its failures grant nothing', withLogs(async (t) => {
    const writer = [200, '{"write":true,"name":"Ada"}'];
    const responses = { writer, reader: [200, '{"write":false}'], error: [500], page: [200, '<html>'], moved: [302], silent: [] };
    const requests = [];
    const backend = createServer((request, response) => {
      requests.push(request);
      const [status, body] = responses[request.headers.authorization?.slice('Bearer '.length)] ?? [401];
      if (status) response.writeHead(status).end(body);
    });
    await once(backend.listen(0, '127.0.0.1').unref(), 'listening');
    const origin = 'https://app.example';
    const asking = await startNode('--http-yjs', '/doc/*', '--http-origins', origin, '--http-ask', `http://127.0.0.1:${backend.address().port}/may`);
    const join = (token, headers) => open(t, `${asking.url}/doc?v=1`, 'a&b', { token, headers });

    const ada = await saved(join('writer', { origin, cookie: 'id=7' }));
    const { url, headers } = requests[0];
    assert.deepEqual([url, headers.cookie, headers['x-forwarded-for'], headers['x-forwarded-uri']], ['/may?document=a%26b', 'id=7', '127.0.0.1', '/doc/a&b?v=1']);
    const failing = ['error', 'page', 'moved', 'silent'].map((token) => join(token));
    ada.setAwarenessField('user', { name: 'forged' });
    ada.text.insert(0, 'text');
    const reader = await saved(join('reader'));
    await shows(reader.text, 'text');
    reader.text.insert(0, 'refused ');
    reader.setAwarenessField('user', { name: 'Bo' });
    await eventually(() => assert.deepEqual([users(reader), users(ada)], [['Bo', 'Ada'], ['forged', 'Bo']]));
    await refused(join('unknown'), /401/);
    await refused(join('writer', { origin: 'https://other.example' }), /http\.origins/);
    assert.match((await once(new WebSocket(`${asking.url}/doc/a`), 'error'))[0].message, /401/);

    for (const provider of failing) {
      provider.text.insert(0, '!');
      await eventually(() => assert.match(provider.closes.join(), /1013 50[24] .*http\.ask/));
      assert.equal(String(provider.text), '!');
    }
    assert.match(asking.log, /http\.ask failed/);
    assert.deepEqual([reader.authorizedScope, reader.hasUnsyncedChanges, String(ada.text)], ['readonly', true, 'text']);
    responses.error = writer;
    await eventually(() => assert.match(String(ada.text), /^(!text|text!)$/));

    // An editor keeps saving while its recheck hangs.
    responses.writer = responses.silent;
    requests.length = 0;
    await numax('reload', 'yjs', '--data', asking.data);
    await eventually(() => assert.ok(requests.some((request) => request.headers.cookie)));
    writeRichText(ada.document, 'still open');
    assert.deepEqual((await saved(ada)).closes, []);

    // Yjs deletes by itself in rich documents, so a deletion does not close a reader.
    const Reader = function (address) {
      return new WebSocket(address, { headers: { authorization: 'Bearer reader' } });
    };
    const viewer = new WebsocketProvider(`${asking.url}/doc`, 'a&b', new Y.Doc(), { WebSocketPolyfill: Reader, disableBc: true });
    t.after(() => [viewer, viewer.doc].forEach((it) => it.destroy()));
    const { ws } = viewer;
    await shows(viewer.doc.getText('quill'), 'bold');
    viewer.doc.getText('quill').delete(0, 1);
    viewer.awareness.setLocalStateField('user', { name: 'Cy' });
    await eventually(() => assert.ok(users(ada).includes('Cy')));
    assert.ok(viewer.ws === ws, 'the reader was closed');
    assert.equal(String(ada.document.getText('quill')), 'bold');

    delete responses.writer;
    ada.sendToken();
    await refused(ada, /401/);
  }));

  test('wrong settings and wrong clients get an explanation', withLogs(async (t) => {
    for (const [flags, message] of [
      ['--yjs --http 0.0.0.0:0', /--http-ask anybody/],
      ['--yjs --http-ask nobody', /--http-ask: write an http/],
      ['--yjs --http-origins https://app.example/', /not an origin/],
      ['--http-yjs /doc', /end with \/\*/],
      ['--http-ask anybody', /add --yjs/],
    ]) await assert.rejects(numax('run', ...flags.split(' ')), { code: 2, stderr: message });
    for (const headers of [{ Host: 'rebound.example' }, { 'x-forwarded-for': '192.0.2.1' }]) {
      await refused(open(t, node.url, 'a', { headers }), /only to localhost/);
    }
    const misplaced = open(t, `${node.url}/collaboration`, 'plan');
    await eventually(() => assert.match(misplaced.closes[0], /4400 .*http\.yjs/));
    for (const [message, code] of [[Buffer.of(0, 0, 1, 0), 4400], [Buffer.of(1, 97, 99), 4400], [Buffer.alloc(2 << 20), 1013]]) {
      const socket = new WebSocket(node.url).on('open', () => socket.send(message));
      assert.equal((await once(socket, 'close'))[0], code);
    }
    assert.equal((await fetch(node.http)).status, 426);
  }));

  test('the script of the guide copies documents from a hocuspocus server', withLogs(async (t) => {
    cpSync(new URL('../../../docs/guides/copy-documents.mjs', import.meta.url), join(home, 'copy-documents.mjs'));
    symlinkSync(new URL('../node_modules', import.meta.url), join(home, 'node_modules'));
    const old = await startHocuspocus();
    const copy = (names) => {
      const running = promisify(execFile)(process.execPath, ['copy-documents.mjs', old.url, node.url], { cwd: home });
      running.child.stdin.end(names);
      return running;
    };
    const source = await saved(open(t, old.url, 'old/50% ?'));
    for (let paragraph = 0; paragraph < 30; paragraph++) writeRichText(source.document, 'word '.repeat(10_000));
    await saved(source);
    assert.match((await copy('old/50% ?\nmissing\n')).stdout, /^copied old.*\nempty missing\n$/);
    source.document.getXmlFragment('default').delete(3, 2);
    const stray = new Y.Doc();
    stray.getText('text').insert(0, 'missing, pending');
    source.documentUpdateHandler(Y.encodeStateAsUpdate(stray, Y.encodeStateVector(new Map([[stray.clientID, 9]]))));
    await saved(source);
    await assert.rejects(copy('..\nold/50% ?\n'), { code: 1, stderr: /FAILED \.\.: .*segment/, stdout: /^note: .*\ncopied/ });
    assert.deepEqual(content(await load(t, node.url, 'old/50% ?')), content(source.document));
  }));
});
