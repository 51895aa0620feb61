// Connects a Yjs document to a cluster with @hocuspocus/provider, and moves to the next node when one fails.

import { HocuspocusProvider, HocuspocusProviderWebsocket } from '@hocuspocus/provider';

/** A node that confirms nothing for this long is unreachable, or cut off from its peers. */
const STALL_MS = 4000;

/**
 * @typedef {object} Status
 * @property {'saved' | 'saving' | 'offline' | 'refused'} state
 * @property {string} url The node in use.
 * @property {string} reason Why the node has refused the document.
 */

/**
 * @param {{ urls: string[], name: string, onStatus: (status: Status) => void }} options
 * @returns The provider. Its `document` is the Yjs document.
 */
export function connect({ urls, name, onStatus }) {
  const socket = new HocuspocusProviderWebsocket({ url: urls[0], delay: 200, minDelay: 200, maxDelay: 2000 });
  const provider = new HocuspocusProvider({ websocketProvider: socket, name });
  let current = 0;
  let reason = '';
  let hasUnsavedEdits = false;
  let unconfirmed = 0;
  let lastProgress = Date.now();
  let timeout = STALL_MS;

  /** @returns {Status['state']} */
  function state() {
    if (reason) return 'refused';
    if (!provider.synced) return 'offline';
    // `synced` only means that the document has loaded. The node confirms each edit once it is durable.
    return provider.hasUnsyncedChanges ? 'saving' : 'saved';
  }

  function report() {
    if (state() === 'saved') {
      hasUnsavedEdits = false;
      timeout = STALL_MS;
    }
    onStatus({ state: state(), url: urls[current], reason });
  }

  provider.on('synced', report);
  provider.on('unsyncedChanges', () => {
    if (unconfirmed === 0 || provider.unsyncedChanges < unconfirmed) lastProgress = Date.now();
    unconfirmed = provider.unsyncedChanges;
    report();
  });
  provider.on('authenticated', () => (reason = ''));
  provider.on('authenticationFailed', (/** @type {{ reason: string }} */ event) => {
    reason = event.reason;
    report();
  });
  provider.attach();
  socket.on('close', () => {
    current = (current + 1) % urls.length;
    socket.setConfiguration({ url: urls[current] });
    lastProgress = Date.now();
    report();
  });

  setInterval(() => {
    if (state() === 'saved' || state() === 'refused' || !socket.webSocket || Date.now() - lastProgress < timeout) return;
    timeout *= 2; // a large document on a slow link must get through in the end
    // WebSocket.close() would wait for the unreachable node.
    socket.emit('close', { event: { code: 4408, reason: 'the node confirms nothing' } });
  }, 500);

  provider.document.on('update', (/** @type {Uint8Array} */ _update, /** @type {unknown} */ origin) => {
    hasUnsavedEdits ||= origin !== provider;
  });
  addEventListener('beforeunload', (event) => {
    if (hasUnsavedEdits) event.preventDefault();
  });
  return provider;
}
