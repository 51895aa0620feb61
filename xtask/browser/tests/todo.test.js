import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { between } from '../../../examples/collaborative_todo/public/position.js';
import { Cluster, copyExample, numax, withLogs } from './nodes.js';
import { clickTwice, isOnScreen, openPages, openTab, printLatency, status } from './pages.js';
import { allAgree, allShow, eventually } from './wait.js';

const todos = (page) => page.$$eval('li', (items) =>
  items.map((item) => (item.querySelector('.done').checked ? '✓' : '') + item.querySelector('.title').value));
const sorted = async (page) => (await todos(page)).sort();
const unsent = (page) => page.textContent('#unsent');
const marked = (page) => page.$$eval('li:has(.waiting:not([hidden])) .title', (titles) => titles.map(({ value }) => value));
const control = (page, name, index) => page.locator(`li .${name}`).nth(index);

async function enter(field, text) {
  await field.fill(text);
  await field.page().keyboard.press('Enter');
}

async function add(page, title) {
  await page.waitForSelector('form button:enabled');
  await enter(page.locator('#new'), title);
  await allShow([page], async () => (await todos(page)).includes(title), true);
}

const cluster = new Cluster();
before(withLogs(() => cluster.start(copyExample('collaborative_todo'))));

const send = (method, id, body) => fetch(`${cluster.urls[0]}/todos/${id}`, { method, body: JSON.stringify(body) });

/** Opens a page on each node, with only these todos. */
async function openList(t, titles) {
  const { rows } = JSON.parse(await numax('sql', 'collaborative_todo', '--data', 'a', '--json', 'SELECT id FROM todos'));
  for (const [id] of rows) await send('DELETE', id);
  for (const [index, title] of titles.entries()) await send('PUT', crypto.randomUUID(), { title, position: `${100 + index}i` });
  const pages = await openPages(t, cluster.urls);
  await allShow(pages, status, /2 peers/);
  await allShow(pages, todos, titles);
  return pages;
}

test('a position sorts between its neighbours, and is one that the module accepts', () => {
  const positions = [];
  const places = [() => 0, () => 1, () => positions.length, () => positions.length - 1, () => Math.floor(Math.random() * positions.length)];
  for (const place of places) {
    for (let round = 0; round < 500; round++) {
      const index = place();
      positions.splice(index, 0, between(positions[index - 1], positions[index]));
    }
  }
  assert.deepEqual(positions, [...new Set(positions)].sort());
  for (const position of positions) assert.match(position, /^[0-9a-z]{0,999}[1-9a-z]$/);
});

test('three browsers share a todo list across a partition, a SIGKILL and reloads', withLogs(async (t) => {
  const pages = await openList(t, []);
  const [a, b, c] = pages;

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
    await allShow(pages, unsent, '');
  });
  await allShow(pages, todos, ['✓first', 'second']);

  // The killed node has the only copy of one todo, and its page queues another.
  await cluster.partitioned(async () => {
    await add(c, 'confirmed');
    await allShow([c], unsent, '');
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
  const put = async (body) => (await fetch(`${cluster.urls[0]}/todos/t`, { method: 'PUT', body })).status;
  for (const body of ['{', 'null', '{"title":" ","position":"z"}', '{"title":"x","position":"z0"}']) assert.equal(await put(body), 400);
  for (const title of ['once', 'twice']) assert.equal(await put(JSON.stringify({ title, position: 'z' })), 200);
  await a.reload();
  await allShow(pages, sorted, [...expected, 'once'].sort());
  await allAgree(pages, todos);

  await printLatency('todo edit', { sender: a, event: 'keydown', receiver: b, edit: (text) => enter(control(a, 'title', 0), text) });
}));

test('a double click has one effect, and a reload keeps the title that is being typed', withLogs(async (t) => {
  const pages = await openList(t, ['one', 'two']);
  const [page] = pages;
  await page.fill('#new', 'three');
  await clickTwice(page.getByRole('button', { name: 'Add' }));
  assert.equal(await page.locator('#new:invalid').count(), 0);
  await clickTwice(control(page, 'delete', 0));
  await allShow(pages, todos, ['two', 'three']);

  await control(page, 'title', 0).fill('typed');
  await page.reload();
  await allShow(pages, todos, ['typed', 'three']);

  // The draft is sent once, and Escape drops it.
  await enter(control(pages[1], 'title', 0), 'newer');
  await allShow(pages, todos, ['newer', 'three']);
  await page.reload();
  await control(page, 'title', 1).fill('dropped');
  await page.keyboard.press('Escape');
  await page.reload();
  await add(page, 'four');
  await allShow(pages, todos, ['newer', 'three', 'four']);
}));

test('a second tab does not save the title that the first is still editing', withLogs(async (t) => {
  const pages = await openList(t, ['one']);
  await control(pages[0], 'title', 0).fill('half');
  const tab = await openTab(pages[0]);
  await add(tab, 'two');
  await allShow([tab], unsent, '');
  assert.deepEqual(await todos(tab), ['one', 'two']);
}));

test('a todo that is renamed on one side of a partition and deleted on the other stays deleted', withLogs(async (t) => {
  const pages = await openList(t, ['one', 'two']);
  const [a, b] = pages;
  await cluster.partitioned(async () => {
    await control(b, 'delete', 0).click();
    await allShow([b], todos, ['two']);
    await enter(control(a, 'title', 0), 'renamed');
    await control(a, 'done', 0).click();
    await control(a, 'done', 1).click();
    await allShow([a], (page) => page.textContent('#count'), '2 of 2 done');
    await allShow(pages, unsent, '');
  });
  await allShow(pages, todos, ['✓two']);
  for (const data of ['a', 'b', 'c']) assert.match(await numax('sql', 'collaborative_todo', '--data', data, '--checks'), /^ok +shared_position/m);
}));

test('two tabs edit the list without a node, and their edits outlast a reload', withLogs(async (t) => {
  const rest = Array.from({ length: 14 }, (_, index) => `todo ${index}`);
  const [a, , page] = await openList(t, ['delete', 'rename', 'gone', ...rest]);
  await page.evaluate(() => navigator.serviceWorker.ready.then(() => {}));
  await cluster.nodes[2].kill();
  await allShow([page], status, 'Offline');
  assert.ok(await isOnScreen(page.locator('#hint')));

  await control(page, 'delete', 0).click();
  await allShow([page], todos, ['rename', 'gone', ...rest]);
  await enter(control(page, 'title', 0), 'renamed');
  await enter(control(page, 'title', 1), 'too late');
  await allShow([page], marked, ['renamed', 'too late']);
  await page.reload();
  const tab = await openTab(page);
  await add(tab, 'added');
  await control(tab, 'done', 16).click();
  await control(tab, 'grip', 16).press('ArrowUp');
  const end = [...rest.slice(0, -1), '✓added', rest.at(-1)];
  await allShow([page, tab], todos, ['renamed', 'too late', ...end]);
  await tab.close();
  await page.reload();
  await allShow([page], todos, ['renamed', 'too late', ...end]);
  await allShow([page], marked, ['renamed', 'too late', 'added']);
  await allShow([page], unsent, '· 6 waiting');
  assert.ok(await isOnScreen(page.locator('#unsent')));

  // The page goes online only when its node knows that somebody else has deleted a todo.
  await control(a, 'delete', 2).click();
  const address = page.url();
  await page.goto('about:blank');
  await cluster.nodes[2].start();
  await eventually(async () => assert.doesNotMatch(await numax('sql', 'collaborative_todo', '--data', 'c', 'SELECT title FROM todos'), /gone/));
  await page.goto(address);
  await allShow([a, page], todos, ['renamed', ...end]);
  await allShow([page], marked, []);
  assert.equal(await page.textContent('#rejected span'), '“too late” was not saved. The todo has been deleted.');
  await page.getByRole('button', { name: 'Dismiss' }).click();
  await page.waitForSelector('#rejected', { state: 'hidden' });
}));
