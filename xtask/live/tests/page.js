// Exports a `provider` and an `editor` with `getText`, as the example's tiptap.js does.

import { connect } from '/connection.js';

const name = new URLSearchParams(location.search).get('doc');
const { nodes } = await (await fetch('/status')).json();
const parent = document.querySelector('#editor');

export const provider = connect({
  urls: nodes.map((origin) => `${origin.replace('http', 'ws')}/doc`),
  name,
  onStatus: ({ state }) => (document.querySelector('#status').textContent = state === 'saved' ? 'Saved' : state),
});

const editors = {
  async Quill(text) {
    const { QuillBinding } = await import('/node_modules/y-quill/src/y-quill.js');
    return new QuillBinding(text, new window.Quill(parent)).quill;
  },
  async CodeMirror(text) {
    const [{ EditorView }, { yCollab }] = await Promise.all([import('@codemirror/view'), import('y-codemirror.next')]);
    const view = new EditorView({ parent, doc: String(text), extensions: [yCollab(text, provider.awareness), EditorView.lineWrapping] });
    return { getText: () => String(view.state.doc) };
  },
};

export const editor = await editors[name](provider.document.getText('text'));
