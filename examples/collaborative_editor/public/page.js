// Binds CodeMirror to a Yjs document, and connects the document to the node with y-websocket.

import { defaultKeymap } from '@codemirror/commands';
import { Language, defineLanguageFacet, syntaxHighlighting } from '@codemirror/language';
import { EditorView, keymap, placeholder } from '@codemirror/view';
import { classHighlighter } from '@lezer/highlight';
import { parser } from '@lezer/markdown';
import { yCollab, yUndoManagerKeymap } from 'y-codemirror.next';
import { WebsocketProvider } from 'y-websocket';
import { Doc } from 'yjs';
import { showPeople } from './people.js';

/** @param {string} selector */
const $ = (selector) => /** @type {HTMLInputElement} */ (document.querySelector(selector));

const room = (new URLSearchParams(location.search).get('doc') || 'notes').replace(/[^\w-]/g, '-').slice(0, 64);
const doc = new Doc();
const provider = new WebsocketProvider(`${location.origin.replace('http', 'ws')}/doc`, room, doc);
const { awareness } = provider;

const view = new EditorView({
  parent: $('#editor'),
  extensions: [
    yCollab(doc.getText('text'), awareness),
    keymap.of([...yUndoManagerKeymap, ...defaultKeymap]),
    new Language(defineLanguageFacet(), parser),
    syntaxHighlighting(classHighlighter),
    placeholder('Write some Markdown…'),
    EditorView.lineWrapping,
    EditorView.contentAttributes.of({ 'aria-label': 'Document' }),
  ],
});

let node = 'Node';
let hasEdited = false;

function showStatus() {
  $('#status').textContent = provider.synced ? `${node} · connected` : 'Offline';
  $('#status').classList.toggle('good', provider.synced);
  $('footer').textContent = provider.synced ? `Document: ${room}` : 'Keep this page open. It sends your edits when it reconnects.';
}

provider.on('sync', async () => {
  if (provider.synced) {
    const status = await fetch('status').then((response) => response.json()).catch(() => null);
    if (status) node = `Node ${status.node.slice(0, 6)}`;
  }
  showStatus();
});
provider.on('connection-close', (/** @type {CloseEvent | null} */ event) => {
  if (!event || event.code < 4400) return;
  provider.shouldConnect = false;
  $('#error').textContent = `The node closed the document: ${event.reason}. Copy your text, then reload the page.`;
});
doc.on('update', (/** @type {Uint8Array} */ _update, /** @type {unknown} */ origin) => (hasEdited ||= origin !== provider));
// y-websocket does not confirm edits, so any edit may be unsaved when the connection is down.
addEventListener('beforeunload', (event) => {
  if (hasEdited && (!provider.synced || !navigator.onLine || provider.ws?.bufferedAmount)) event.preventDefault();
});
showPeople(awareness);
view.focus();
