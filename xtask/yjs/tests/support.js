// Servers for Yjs documents, and providers that run in Node.js.

import assert from 'node:assert/strict';
import { fileURLToPath } from 'node:url';
import { HocuspocusProvider, HocuspocusProviderWebsocket } from '@hocuspocus/provider';
import WebSocket from 'ws';
import { Process, freePort } from '../../browser/tests/nodes.js';
import { eventually } from '../../browser/tests/wait.js';

export async function startNode(...flags) {
  const port = await freePort();
  const data = `node-${port}`;
  const node = await new Process(['run', '--yjs', '--data', data, '--http', `127.0.0.1:${port}`, ...flags]).start();
  return Object.assign(node, { data, url: `ws://127.0.0.1:${port}`, http: `http://127.0.0.1:${port}` });
}

/** Starts nodes that confirm an edit when two of them have it. */
export async function startCluster(count, ...flags) {
  const [addresses, nodes] = [[], []];
  while (addresses.length < count) addresses.push(`127.0.0.1:${await freePort()}`);
  for (const own of addresses) {
    const peers = addresses.slice(0, nodes.length).flatMap((address) => ['--peer', address]);
    nodes.push(await startNode('--copies', '2', '--listen', own, ...peers, ...flags));
  }
  return nodes;
}

export async function startHocuspocus() {
  const port = await freePort();
  const script = fileURLToPath(new URL('hocuspocus-server.js', import.meta.url));
  const server = await new Process([script, port, `hocuspocus-${port}`], process.execPath).start();
  return Object.assign(server, { url: `ws://127.0.0.1:${port}` });
}

/** Like a browser's, this socket does not throw when it is closed while connecting, or used while closing. */
export class BrowserSocket extends WebSocket {
  constructor(...args) {
    super(...args);
    this.on('error', () => {});
  }

  send(message) {
    super.send(message, () => {});
  }
}

/** Returns a provider that records its `refusal` and its `closes`, and ends with the test. */
export function open(t, url, name, { headers, ...options } = {}) {
  class Socket extends BrowserSocket {
    constructor(address) {
      super(address, { headers });
    }
  }
  const socket = options.websocketProvider
    ?? new HocuspocusProviderWebsocket({ url, WebSocketPolyfill: Socket, delay: 100, minDelay: 100, maxDelay: 300 });
  const provider = new HocuspocusProvider({ name, websocketProvider: socket, ...options });
  const stop = () => [provider, socket].forEach((it) => it.destroy());
  provider.on('authenticationFailed', ({ reason }) => (provider.refusal = reason));
  provider.on('close', ({ event }) => provider.closes.push(`${event.code} ${event.reason}`));
  provider.attach();
  t.after(stop);
  return Object.assign(provider, { socket, stop, closes: [], text: provider.document.getText('text') });
}

export function saved(provider) {
  return eventually(() => {
    assert.ok(provider.synced && !provider.hasUnsyncedChanges, `${provider.unsyncedChanges} unsaved: ${provider.closes.slice(-3)}`);
    return provider;
  });
}

/** The document as a new client receives it. */
export async function load(t, url, name, options) {
  const provider = open(t, url, name, { awareness: null, ...options });
  await eventually(() => assert.ok(provider.synced, `${name} does not load: ${provider.closes.slice(-3)}`));
  provider.stop();
  return provider.document;
}
