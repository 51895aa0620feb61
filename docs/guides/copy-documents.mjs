// Copies Yjs documents from one hocuspocus server to another. Either server can be numax.
//
//   node copy-documents.mjs FROM_URL TO_URL < names.txt
//
// The variable TOKEN holds a token for both servers. Copying merges, so it is safe to repeat.

import { text } from 'node:stream/consumers';
import { HocuspocusProvider } from '@hocuspocus/provider';
import WebSocket from 'ws';
import * as Y from 'yjs';

const TIMEOUT_SECONDS = 120;

/**
 * Loads a document. With an `update`, merges that into it and waits until the server has confirmed it.
 * @param {string} url
 * @param {string} name
 * @param {Uint8Array} [update]
 * @returns {Promise<Uint8Array>} The whole document.
 */
async function sync(url, name, update) {
  const document = new Y.Doc();
  if (update) Y.applyUpdate(document, update);
  const provider = new HocuspocusProvider({ url, name, document, token: process.env.TOKEN, awareness: null, WebSocketPolyfill: WebSocket });
  try {
    await new Promise((resolve, reject) => {
      const fail = (/** @type {string} */ reason) => reject(new Error(`${url}: ${reason}`));
      const check = () => {
        if (update && provider.authorizedScope === 'readonly') fail('the token is read-only');
        else if (provider.synced && !(update && provider.hasUnsyncedChanges)) resolve(undefined);
      };
      provider.on('synced', check).on('unsyncedChanges', check);
      provider.on('authenticationFailed', (/** @type {{ reason: string }} */ { reason }) => fail(reason));
      provider.on('close', (/** @type {{ event: CloseEvent }} */ { event }) => fail(event.reason || 'the connection failed'));
      setTimeout(fail, TIMEOUT_SECONDS * 1000, `no confirmation within ${TIMEOUT_SECONDS} s`).unref();
    });
    if (document.store.pendingStructs || document.store.pendingDs) {
      console.log(`note: ${name} has edits whose predecessors are missing; no editor shows them, and they are not copied`);
      document.store.pendingStructs = document.store.pendingDs = null;
    }
    return Y.encodeStateAsUpdate(document);
  } finally {
    provider.destroy();
  }
}

const [from, to] = process.argv.slice(2);
if (!to) {
  console.error('usage: node copy-documents.mjs FROM_URL TO_URL < names.txt');
  process.exit(2);
}
for (const name of (await text(process.stdin)).split(/\r?\n/).filter(Boolean)) {
  try {
    const update = await sync(from, name);
    await sync(to, name, update);
    console.log(update.length > 2 ? `copied ${name} (${update.length} bytes)` : `empty ${name}`);
  } catch (error) {
    console.error(`FAILED ${name}: ${/** @type {Error} */ (error).message}`);
    process.exitCode = 1;
  }
}
