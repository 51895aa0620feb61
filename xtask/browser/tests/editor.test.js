import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster, copyExample, numax, withLogs } from './nodes.js';
import { openPages, printLatency, status } from './pages.js';
import { allAgree, allShow } from './wait.js';

const text = (page) => page.evaluate(async () => {
  const { EditorView } = await import('@codemirror/view');
  return EditorView.findFromDOM(document.body).state.doc.toString();
});
const split = (content) => (content.match(/[^;]+/g) ?? []).sort();
const words = async (page) => split(await text(page));
const stored = async (data) => split((await numax('get', 'editor:notes', '--data', data)).replace('docs editor:notes = ', ''));
const warnsOnClose = (page) => page.evaluate(() => !dispatchEvent(new Event('beforeunload', { cancelable: true })));
const cursors = async (page) => (await page.locator('.cm-ySelectionInfo').allTextContents()).sort();

/** The TipTap page shows "Saved" only for edits on two nodes, and moves to another node when its own is killed. */
async function checkTipTap(cluster, a, b) {
  const html = (page) => page.evaluate(async () => (await import('./tiptap.js')).editor.getHTML());
  await Promise.all([a, b].map((page) => page.click('text=Rich text')));
  await allShow([a, b], status, 'Saved');
  await cluster.partitioned(async () => {
    await a.click('.tiptap');
    await a.click('[aria-label=Bold]');
    await a.keyboard.insertText('apart');
    await allShow([a], html, /apart/);
    await a.waitForTimeout(500);
    assert.notEqual(await status(a), 'Saved');
    assert.ok(await warnsOnClose(a));
  });
  await allShow([a], status, 'Saved');
  const footer = await a.textContent('footer');
  await cluster.nodes[cluster.urls.findIndex((url) => footer.endsWith(new URL(url).host))].kill();
  await a.keyboard.insertText(', moved');
  await allShow([a, b], html, '<p><strong>apart, moved</strong></p>');
  for (const format of ['Quote', 'Bullets']) await a.click(`text=${format}`);
  await allShow([b], html, /^<blockquote><ul><li>/);
  await allShow([a, b], status, 'Saved');
  assert.ok(!(await warnsOnClose(a)));
}

test('three browsers share a document across a partition, a SIGKILL and reloads', withLogs(async (t) => {
  const cluster = await new Cluster().start(copyExample('collaborative_editor'));
  const pages = await openPages(t, cluster.urls);
  const [a, b, c] = pages;
  const expected = [];
  const write = (page, word) => {
    expected.push(word);
    return page.keyboard.insertText(`${word};`);
  };
  await allShow(pages, status, /connected/);

  const names = ['<b>A</b>', 'B', 'C'];
  for (const [index, page] of pages.entries()) {
    await page.fill('#name', names[index]);
    await page.focus('.cm-content');
    await write(page, `é🌍${index}`);
    await allShow(pages, words, expected.sort());
  }
  for (const [index, page] of pages.entries()) await allShow([page], cursors, names.toSpliced(index, 1));

  await a.keyboard.type('x;');
  await allShow(pages, words, [...expected, 'x'].sort());
  for (const key of ['Backspace', 'Backspace']) await a.keyboard.press(key);
  await allShow(pages, words, expected);

  await cluster.partitioned(async () => {
    const before = [...expected];
    for (const [index, page] of pages.entries()) await write(page, `apart${index}`);
    for (const [index, data] of ['a', 'b', 'c'].entries()) await allShow([data], stored, [...before, `apart${index}`].sort());
  });
  await allShow(pages, words, expected.sort());

  await write(c, 'in-flight');
  await cluster.nodes[2].kill();
  await allShow([c], status, 'Offline');
  assert.deepEqual(await Promise.all([a, c].map(warnsOnClose)), [false, true]);
  await write(c, 'offline');
  await write(a, 'missed');
  await cluster.nodes[2].start();
  await allShow(pages, words, expected.sort());

  const sockets = pages.map((page) => page.socketsOpened);
  await cluster.reloading((round) => Promise.all(pages.map((page, index) => write(page, `reload${round}.${index}`))));
  await allShow(pages, words, expected.sort());
  assert.deepEqual(pages.map((page) => page.socketsOpened), sockets, 'a reload closed a connection');

  await c.reload();
  await allAgree(pages, text);
  await allShow(['a', 'b', 'c'], stored, expected);

  await printLatency('editor edit', { sender: a, event: 'beforeinput', receiver: b, edit: (word) => a.keyboard.insertText(word) });

  await checkTipTap(cluster, a, b);
}));
