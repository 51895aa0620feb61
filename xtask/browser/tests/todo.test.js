import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster, copyExample, withLogs } from './nodes.js';
import { openPages, printLatency, status } from './pages.js';
import { allAgree, allShow } from './wait.js';

const todos = (page) => page.$$eval('li', (items) =>
  items.map((item) => (item.querySelector('.done').checked ? '✓' : '') + item.querySelector('.title').value));
const sorted = async (page) => (await todos(page)).sort();
const control = (page, name, index) => page.locator(`li .${name}`).nth(index);
const add = (page, title) => enter(page.locator('#new'), title);

async function enter(field, text) {
  await field.fill(text);
  await field.page().keyboard.press('Enter');
}

test('three browsers share a todo list across a partition, a SIGKILL and reloads', withLogs(async (t) => {
  const cluster = await new Cluster().start(copyExample('collaborative_todo'));
  const pages = await openPages(t, cluster.urls);
  const [a, b, c] = pages;
  await allShow(pages, status, /2 peers/);

  // Markup stays text.
  const markup = '<script>throw 1</script><img src=x onerror="throw 2">';
  for (const title of ['one', 'two', markup]) await add(a, title);
  await allShow(pages, todos, ['one', 'two', markup]);
  await control(b, 'delete', 2).click();
  await allShow(pages, todos, ['one', 'two']);

  // A remote move does not interrupt typing.
  await control(b, 'title', 1).fill('sec');
  await control(c, 'grip', 1).dragTo(control(c, 'grip', 0));
  await allShow([b], todos, ['sec', 'one']);
  await b.keyboard.type('ond\n');
  await allShow(pages, todos, ['second', 'one']);

  // Three separated nodes rename, tick and move the same todo.
  await cluster.partitioned(async () => {
    await enter(control(a, 'title', 1), 'first');
    await control(b, 'done', 1).click();
    await control(c, 'grip', 1).press('ArrowUp');
    await allShow(pages, status, /cut off/);
    await allShow([a], todos, ['second', 'first']);
    await allShow([b], todos, ['second', '✓one']);
    await allShow([c], todos, ['one', 'second']);
  });
  await allShow(pages, todos, ['✓first', 'second']);

  // The killed node has the only copy of one todo, and its page queues another.
  await cluster.partitioned(async () => {
    await add(c, 'confirmed');
    await allShow([c], (page) => page.textContent('#unsent'), '');
    await cluster.nodes[2].kill();
  });
  await allShow([c], status, 'Offline');
  await add(c, 'queued');
  await add(a, 'missed');
  await cluster.nodes[2].start();
  const expected = ['✓first', 'second', 'confirmed', 'queued', 'missed'];
  await allShow(pages, sorted, expected.sort());
  await allShow(pages, status, /2 peers/);

  const sockets = pages.map((page) => page.socketsOpened);
  await cluster.reloading((round) => Promise.all(pages.map((page, index) => {
    expected.push(`reload ${round}.${index}`);
    return add(page, expected.at(-1));
  })));
  await allShow(pages, sorted, expected.sort());
  assert.deepEqual(pages.map((page) => page.socketsOpened), sockets, 'a reload closed a connection');

  // Bad requests and repeated requests add nothing.
  const post = async (body) => (await fetch(`${cluster.urls[0]}/todos`, { method: 'POST', body })).status;
  for (const body of ['{', 'null', '{"title":" ","token":"t"}']) assert.equal(await post(body), 400);
  for (const title of ['once', 'twice']) assert.equal(await post(JSON.stringify({ title, token: 't' })), 200);
  await a.reload();
  await allShow(pages, sorted, [...expected, 'once'].sort());
  await allAgree(pages, todos);

  await printLatency('todo edit', { sender: a, event: 'keydown', receiver: b, edit: (text) => enter(control(a, 'title', 0), text) });
}));
