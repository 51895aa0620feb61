// A TipTap editor whose status says "Saved" only when the cluster has confirmed every edit.

import { Editor } from '@tiptap/core';
import { Collaboration } from '@tiptap/extension-collaboration';
import { CollaborationCaret } from '@tiptap/extension-collaboration-caret';
import { Placeholder } from '@tiptap/extensions';
import { StarterKit } from '@tiptap/starter-kit';
import { connect } from './connection.js';
import { showPeople } from './people.js';

/** @param {string} selector */
const $ = (selector) => /** @type {HTMLElement} */ (document.querySelector(selector));

const LABELS = { saved: 'Saved', saving: 'Saving…', offline: 'Offline', refused: 'Not saved' };

const name = (new URLSearchParams(location.search).get('doc') || 'draft').replace(/[^\w-]/g, '-').slice(0, 64);
/** @type {{ nodes: string[] }} */
const { nodes } = await fetch('status').then((response) => response.json()).catch(() => ({ nodes: [] }));

export const provider = connect({
  urls: (nodes.length ? nodes : [location.origin]).map((origin) => `${origin.replace('http', 'ws')}/doc`),
  name,
  onStatus({ state, url, reason }) {
    $('#status').textContent = LABELS[state];
    $('#status').classList.toggle('good', state === 'saved');
    $('#error').textContent = reason && `The node closed the document: ${reason}. Copy your text, then reload the page.`;
    $('footer').textContent = state === 'offline'
      ? 'Keep this page open. It sends your edits when it reaches a node.'
      : `Document: ${name} · Node: ${new URL(url).host}`;
  },
});

export const editor = new Editor({
  element: $('#editor'),
  autofocus: true,
  editorProps: { attributes: { role: 'textbox', 'aria-label': 'Document', 'aria-multiline': 'true' } },
  extensions: [
    // Yjs has its own undo history, and every client would add a trailing paragraph of its own.
    StarterKit.configure({ undoRedo: false, trailingNode: false }),
    Collaboration.configure({ document: provider.document }),
    CollaborationCaret.configure({ provider, user: showPeople(provider.awareness) }),
    Placeholder.configure({ placeholder: 'Write something…' }),
  ],
});

for (const button of $('#formats').querySelectorAll('button')) {
  const { format = '', level } = button.dataset;
  const attributes = level ? { level: Number(level) } : undefined;
  button.onmousedown = (event) => event.preventDefault(); // keeps the focus in the editor
  button.onclick = () => {
    const chain = editor.chain().focus();
    if (format === 'heading') chain.toggleNode(format, 'paragraph', attributes);
    else if (format === 'blockquote') chain.toggleWrap(format);
    else if (format.endsWith('List')) chain.toggleList(format, 'listItem');
    else chain.toggleMark(format);
    chain.run();
  };
  editor.on('transaction', () => (button.ariaPressed = String(editor.isActive(format, attributes))));
}
