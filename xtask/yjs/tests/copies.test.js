// Copies, exports and the JSON of documents that editors wrote.

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import * as Y from 'yjs';
import { home, numax, withLogs } from '../../browser/tests/nodes.js';
import { load, open, saved, startNode } from './support.js';

const [source, target] = [await startNode(), await startNode()];
let files = 0;

const setText = (node, name, text) => numax('set', `doc:${name}`, text, '--family', 'docs', '--data', node.data);
const get = async (node, name) => JSON.parse(await numax('get', `doc:${name}`, '--json', '--data', node.data))[0].value;
const base64 = (doc) => Buffer.from(Y.encodeStateAsUpdate(doc)).toString('base64');
const clients = (doc) => [...Y.decodeStateVector(Y.encodeStateVector(doc)).keys()];
const exported = async (node, name) => JSON.parse(await numax('export', `doc:${name}`, '--family', 'docs', '--data', node.data));

function importLine(node, line) {
  const file = join(home, `import-${files++}.jsonl`);
  writeFileSync(file, JSON.stringify(line));
  return numax('import', file, '--data', node.data);
}

/** Exports a text that an editor typed. The editor keeps its document. */
async function typed(t, name, text) {
  const editor = await saved(open(t, source.url, name));
  editor.text.insert(0, text);
  await saved(editor);
  editor.stop();
  return { document: editor.document, line: await exported(source, name) };
}

describe('copies', { concurrency: true }, () => {
  test('an editor and an import copy what the node wrote', withLogs(async (t) => {
    await setText(source, 'template', 'Agenda');
    const template = await load(t, source.url, 'template');
    const copy = await saved(open(t, source.url, 'by-editor'));
    Y.applyUpdate(copy.document, Y.encodeStateAsUpdate(template));
    await saved(copy);
    const line = await exported(source, 'template');
    await importLine(source, { ...line, key: 'doc:by-import' });
    assert.deepEqual([await get(source, 'by-editor'), await get(source, 'by-import')], ['Agenda', 'Agenda']);

    for (const name of ['template', 'by-editor', 'by-import']) {
      await setText(source, name, `[${name}]`);
      Y.applyUpdate(template, Y.encodeStateAsUpdate(await load(t, source.url, name)));
    }
    assert.deepEqual(String(template.getText('text')).match(/\[.*?\]/g).sort(), ['[by-editor]', '[by-import]', '[template]']);
    assert.deepEqual(clients(template).map((client) => client < 2 ** 32), [true, true, true]);
  }));

  test('an editor that reconnects after an import does not double its text', withLogs(async (t) => {
    const { document, line } = await typed(t, 'moved', 'Agenda.');
    assert.equal(line.value, 'Agenda.');
    for (const _ of [1, 2]) await importLine(target, line);
    document.getText('text').insert(6, ' 😀');
    await saved(open(t, target.url, 'moved', { document }));
    assert.equal(await get(target, 'moved'), 'Agenda 😀.');
  }));

  test('an edited value wins over the update, and the rest keeps its ids', withLogs(async (t) => {
    const { document, line } = await typed(t, 'edited', 'one 😀 three');
    await importLine(target, { ...line, value: 'one 😁 three' });
    document.getText('text').insert(9, '-');
    await saved(open(t, target.url, 'edited', { document }));
    assert.equal(await get(target, 'edited'), 'one 😁 th-ree');
  }));

  test('an import restores a text, with or without its update', withLogs(async (t) => {
    const { line } = await typed(t, 'restored', 'Agenda');
    const { update, ...earlier } = line;
    for (const each of [line, earlier]) {
      await numax('remove', line.key, '--data', source.data);
      await importLine(source, each);
      assert.equal(await get(source, 'restored'), 'Agenda');
      const editor = await saved(open(t, source.url, 'restored'));
      editor.document.getMap('meta').set('title', 'later');
      await saved(editor);
      await importLine(source, each);
      assert.equal(await get(source, 'restored'), 'Agenda');
    }
    await assert.rejects(importLine(target, { ...line, update: update.slice(0, 8) }), /line 1: `update` is not a Yjs update/);
    await assert.rejects(importLine(target, { ...line, family: 'registers' }), /only for the family docs/);
  }));

  test('a text larger than one update is imported, also after an edit', withLogs(async (t) => {
    const doc = new Y.Doc();
    doc.getText('text').insert(0, 'aé'.repeat(400_000));
    for (const value of [String(doc.getText('text')), `<${'é😀'.repeat(200_000)}>`]) {
      await importLine(target, { family: 'docs', key: 'doc:large', value, update: base64(doc) });
      assert.ok(String((await load(t, target.url, 'large')).getText('text')) === value);
    }
  }));
});

/** Each case edits an empty document, and returns its JSON. */
const CONTENT = {
  'attributes of a text part'(doc) {
    doc.getText('text').insert(0, 'plain');
    doc.getText('text').setAttribute('lang', 'en');
    return { text: [{ insert: 'plain' }], $attrs: { text: { lang: 'en' } } };
  },
  'attributes of nested texts, as Lexical writes them'(doc) {
    const [root, paragraph, empty] = [doc.get('root', Y.XmlText), new Y.XmlText('Hi'), new Y.Text()];
    root.setAttribute('__dir', 'ltr');
    root.insertEmbed(0, paragraph);
    paragraph.setAttribute('__type', 'paragraph');
    paragraph.insertEmbed(0, empty, { bold: true });
    empty.setAttribute('state', new Y.Map([['n', 1]]));
    const inner = { insert: [{ insert: '', attrs: { state: { n: 1 } } }], attributes: { bold: true } };
    return { root: [[inner, { insert: 'Hi' }, { insert: '', attrs: { __type: 'paragraph' } }]], $attrs: { root: { __dir: 'ltr' } } };
  },
  'XML attributes and hooks'(doc) {
    const [root, element, hook] = [doc.get('xml', Y.XmlElement), new Y.XmlElement('h'), new Y.XmlHook('chart')];
    root.insert(0, [element, hook]);
    root.setAttribute('version', 2);
    element.setAttribute('list', Y.Array.from([1, { a: null }]));
    hook.set('$hook', 'own');
    return {
      xml: [{ name: 'h', attrs: { list: [1, { a: null }] }, children: [] }, { $hook: 'own', $$hook: 'chart' }],
      $attrs: { xml: { version: 2 } },
    };
  },
  subdocuments(doc) {
    doc.getArray('a').push([new Y.Doc({ guid: 'a' }), new Y.Doc({ guid: 'a', meta: { title: 'T' }, autoLoad: true, gc: false })]);
    for (const guid of ['old', 'new']) doc.getMap('m').set('page', new Y.Doc({ guid }));
    return { a: [{ guid: 'a' }, { guid: 'a', meta: { title: 'T' }, autoLoad: true, gc: false }], m: { page: { guid: 'new' } } };
  },
  'values that JSON lacks'(doc) {
    doc.getArray('a').push([NaN, Infinity, new Uint8Array([255]), { low: -Infinity, none: undefined, big: 5n, huge: 2 ** 63 }]);
    return { a: [{ number: 'NaN' }, { number: 'Infinity' }, { base64: '/w==' }, { low: { number: '-Infinity' }, none: null, big: 5, huge: 2 ** 63 }] };
  },
  'embeds and formats with lone surrogates and large numbers'(doc) {
    doc.getText('t').insertEmbed(0, { alt: 'cut \ud83d', path: '\\ud83d' }, { id: 12345678901234567000, title: '\ude00😀' });
    return { t: [{ insert: { alt: 'cut \ufffd', path: '\\ud83d' }, attributes: { id: 12345678901234567000, title: '\ufffd😀' } }] };
  },
  'a part that is used as a text, an array and a map'(doc) {
    const [array, map] = [new Y.Doc(), new Y.Doc()];
    [array.clientID, doc.clientID] = [2, 1];
    doc.getText('p').insert(0, 'a😀');
    doc.getText('p').insertEmbed(3, { image: 'x' });
    doc.getMap('$attrs').set('own', true);
    array.getArray('p').push([1, 'two', new Y.Map([['k', 3]]), new Y.Doc({ guid: 'g' })]);
    map.getMap('p').set('key', 4);
    for (const other of [array, map]) Y.applyUpdate(doc, Y.encodeStateAsUpdate(other));
    return {
      p: [{ insert: 'a😀' }, { insert: { image: 'x' } }, { insert: { k: 3 } }],
      $attrs: { own: true },
      $$attrs: { p: { key: 4 } },
      $values: { p: [1, 'two', { guid: 'g' }] },
    };
  },
};

describe('numax get shows', () => {
  for (const [name, write] of Object.entries(CONTENT)) {
    test(name, async () => {
      const doc = new Y.Doc();
      const expected = write(doc);
      await importLine(target, { family: 'docs', key: `doc:${name}`, value: { update: base64(doc) } });
      const value = await get(target, name);
      assert.deepEqual(value.content ? JSON.parse(value.content) : value, expected);
    });
  }
});
