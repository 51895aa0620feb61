// The browser client against three nodes behind a round-robin proxy.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { Balancer } from './balancer.js';
import { keepKilling, launchBrowser, load, openProfile, sql, startCluster } from './client-setup.js';
import { withLogs } from './nodes.js';
import { allShow, eventually } from './wait.js';

let cluster;
let browser;

before(async () => {
  cluster = await startCluster();
  browser = await launchBrowser();
});
after(() => browser?.close());

/** Runs a test in a new profile with a live tab of `user`. Nodes are killed meanwhile, unless `kills` is false. */
function scenario(name, { user, kills = true }, body) {
  test(name, withLogs(async (t) => {
    const balancer = await new Balancer().start(t, cluster.urls);
    const profile = await openProfile(t, browser, balancer.url);
    await profile.signIn(user);
    const tab = await profile.openTab(user);
    await shows(tab, STATE, 'live');
    if (kills) keepKilling(t, cluster);
    await body({ ...profile, balancer, tab, user });
  }));
}

const STATE = 'notes.get().state';
const IDS = 'notes.get().rows.map((row) => row.id)';
const COUNT = 'notes.get().results[1]?.[0].count';
const WAITING = 'client.outbox.get().waiting.length';
const PAUSED = 'client.outbox.get().paused';
const REJECTED = 'client.outbox.get().rejected.map(({ reply }) => reply.status)';

const shows = (tabs, expression, expected) => allShow([tabs].flat(), (tab) => tab.evaluate(expression), expected);
const confirm = (tab, call) => tab.evaluate(`${call}.then((sent) => sent.response)`);

function stores(balancer, query, user, expected) {
  return eventually(async () => assert.deepEqual((await sql(balancer.url, [query, user])).flat(), expected));
}
const storesNotes = (balancer, user, ids) => stores(balancer, 'SELECT id FROM notes WHERE owner = ? ORDER BY id', user, ids);

async function assertNoRowVanished(tab) {
  const seen = await tab.evaluate('seen');
  seen.forEach((ids, index) => {
    assert.equal(new Set(ids).size, ids.length, `a row was shown twice: ${ids}`);
    for (const id of seen[index - 1] ?? []) assert.ok(ids.includes(id), `${id} vanished: ${JSON.stringify(seen)}`);
  });
}

scenario('requests of two offline tabs survive reloads, and arrive in order with one effect', { user: 'order' }, async (s) => {
  const tabs = [s.tab, await s.openTab(s.user)];
  s.balancer.down();
  await shows(tabs, STATE, 'offline');
  const texts = Array.from({ length: 12 }, (_, index) => `entry${index}`);
  for (const [index, text] of texts.entries()) await tabs[index % 2].evaluate(`client.send('POST', '/log', { text: '${text}' })`);
  await tabs[0].evaluate("add('a')");
  for (const tab of tabs) await load(tab, s.user);
  await shows(tabs, WAITING, 13);
  await shows(tabs, IDS, ['a']);

  s.balancer.responsesToLose = 2;
  s.balancer.up();
  await shows(tabs, WAITING, 0);
  const keys = s.balancer.writes.map(({ key }) => key);
  assert.ok(keys.length >= 15);
  assert.equal(keys.filter((key, index) => key !== keys[index - 1]).length, 13);
  await stores(s.balancer, 'SELECT text FROM log WHERE owner = ? ORDER BY id', s.user, texts);
  await shows(tabs, COUNT, 1);
});

scenario('a 401 loses nothing, and a 422 blocks nothing and survives a reload', { user: 'refused' }, async (s) => {
  await s.context.clearCookies();
  await s.tab.evaluate("Promise.all([add('a'), add('b', ''), add('c')])");
  await shows(s.tab, PAUSED, true);
  await load(s.tab, s.user);
  await shows(s.tab, `[${STATE}, notes.get().error?.status, ${PAUSED}, ${IDS}]`, ['closed', 401, true, ['a', 'b', 'c']]);

  await s.signIn(s.user);
  await s.tab.evaluate('client.resume()');
  await shows(s.tab, `[${STATE}, ${WAITING}, ${IDS}, ${COUNT}]`, ['live', 0, ['a', 'c'], 2]);
  await load(s.tab, s.user);
  await shows(s.tab, 'client.outbox.get().rejected.map(({ body, reply }) => [body, reply.text.trim()])', [['{"id":"b","text":""}', 'a note needs a text']]);
  await s.tab.evaluate('client.outbox.discard(client.outbox.get().rejected[0].id)');
  await shows(s.tab, REJECTED, []);
});

scenario('no row flickers while nodes die, and a write that no query shows is dropped', { user: 'steady' }, async (s) => {
  for (let index = 0; index < 15; index++) {
    assert.equal((await confirm(s.tab, `add('n${index}')`)).status, 200);
    if (index % 5 === 0) s.balancer.dropFeeds();
  }
  await shows(s.tab, COUNT, 15);
  await assertNoRowVanished(s.tab);

  await confirm(s.tab, "client.send('POST', '/sql', [[\"INSERT INTO notes VALUES ('nobody', 'x', 'x', 0) ON CONFLICT DO NOTHING\"]], [notes.put({ id: 'x' })])");
  assert.ok(await s.tab.evaluate("seen.flat().includes('x')"));
  await shows(s.tab, `${IDS}.length`, 15);
});

scenario('a confirmed row stays on a node that is cut off, and the feed becomes live there', { user: 'lag', kills: false }, async (s) => {
  const [a, b] = cluster.urls;
  const view = `[${STATE}, notes.get().lagging, ${IDS}.sort(), ${COUNT}]`;
  await cluster.partitioned(async () => {
    s.balancer.route([a]);
    s.balancer.dropFeeds();
    await confirm(s.tab, "add('a')");
    await shows(s.tab, view, ['live', false, ['a'], 1]);
    s.balancer.route([b]);
    s.balancer.dropFeeds();
    await shows(s.tab, view, ['live', true, ['a'], 0]);
    await confirm(s.tab, "add('b')");
    await shows(s.tab, view, ['live', true, ['a', 'b'], 1]);
    await assertNoRowVanished(s.tab);
    await load(s.tab, s.user);
    await shows(s.tab, view, ['live', true, ['a', 'b'], 1]);
  });
  await shows(s.tab, view, ['live', false, ['a', 'b'], 2]);
  await assertNoRowVanished(s.tab);

  // A row that somebody else has deleted does not return with the next connection.
  await sql(b, ["DELETE FROM notes WHERE owner = 'lag' AND id = 'a'"]);
  await shows(s.tab, IDS, ['b']);
  await s.tab.evaluate('seen.length = 0');
  s.balancer.dropFeeds();
  await shows(s.tab, `[seen.length > 1, ${STATE}]`, [true, 'live']);
  assert.ok(await s.tab.evaluate("!seen.flat().includes('a')"));
});

scenario('a node may lack more writes than a connection can ask for at once', { user: 'many', kills: false }, async (s) => {
  const [a, b] = cluster.urls;
  const view = `[${STATE}, notes.get().lagging, ${IDS}.length, ${COUNT}]`;
  await cluster.partitioned(async () => {
    s.balancer.route([b]);
    s.balancer.dropFeeds();
    await s.tab.evaluate("Promise.all(Array.from({ length: 120 }, (_, index) => add('n' + index)))");
    await shows(s.tab, COUNT, 120);
    s.balancer.route([a]);
    s.balancer.dropFeeds();
    await shows(s.tab, view, ['live', true, 120, 0]);
    await confirm(s.tab, "client.send('POST', '/sql', [[\"INSERT INTO notes VALUES ('many', 'x', 'x', 0)\"]], [notes.put({ id: 'guess' })])");
    await shows(s.tab, `[${IDS}.includes('x'), ${IDS}.includes('guess')]`, [true, false]);
  });
  await shows(s.tab, view, ['live', false, 121, 121]);
});

scenario('a row stays when its repeat writes nothing and the feed lacks the first attempt', { user: 'repeat', kills: false }, async (s) => {
  const [a, b] = cluster.urls;
  let answers = 0;
  s.tab.on('websocket', (socket) => socket.on('framereceived', ({ payload }) => (answers += payload.includes('"includes"'))));
  await s.context.clock.setFixedTime(Date.now());
  s.balancer.route([b]);
  await load(s.tab, s.user);
  await shows(s.tab, STATE, 'live');
  await cluster.partitioned(async () => {
    s.balancer.route([a]);
    s.balancer.responsesToLose = 1;
    const insert = "INSERT INTO notes VALUES ('repeat', 'a', 'a', 0) ON CONFLICT DO NOTHING";
    await confirm(s.tab, `client.send('POST', '/sql', [["${insert}"]], [notes.put({ id: 'a' })])`);
    await eventually(() => assert.equal(answers, 1));
  });
  await shows(s.tab, COUNT, 1);
  await assertNoRowVanished(s.tab);
});

scenario('a silent link is offline within 40 s of the page\'s clock', { user: 'silent' }, async (s) => {
  await s.context.clock.install();
  await load(s.tab, s.user);
  await eventually(async () => {
    s.balancer.isSilent = false;
    await shows(s.tab, STATE, 'live');
    s.balancer.isSilent = true;
    await s.context.clock.fastForward(10_000);
    // Otherwise the node has died just before the silence.
    assert.equal(await s.tab.evaluate(STATE), 'live');
  });
  await s.context.clock.fastForward(30_000);
  assert.equal(await s.tab.evaluate(STATE), 'offline');
  s.balancer.isSilent = false;
  await shows(s.tab, STATE, 'live');
});

scenario('a link that is too slow for the first result gets more time', { user: 'slow', kills: false }, async (s) => {
  const sockets = [];
  await s.context.clock.install();
  await s.context.routeWebSocket(/notes/, (socket) => sockets.push(socket));
  await load(s.tab, s.user);
  await eventually(async () => {
    if (sockets.length === 1) await s.context.clock.fastForward(36_000);
    assert.equal(sockets.length, 2);
  });
  await s.tab.evaluate('void notes.listen((message) => (window.topic = message.topic))');
  sockets[1].send('{"topic":"opened"}');
  await shows(s.tab, 'window.topic', 'opened');
  await s.context.clock.fastForward(50_000);
  sockets[1].send('{"ready":true}');
  await shows(s.tab, STATE, 'live');
});

scenario('rows built from differences equal the result of the query', { user: 'random' }, async (s) => {
  let differences = 0;
  s.tab.on('websocket', (socket) => socket.on('framereceived', ({ payload }) => (differences += payload.includes('"put"'))));
  await load(s.tab, s.user);
  let seed = 1;
  const random = (limit) => (seed = (seed * 48_271) % 2_147_483_647) % limit;
  const insert = (id) => ['INSERT INTO notes VALUES (?, ?, ?, ?) ON CONFLICT DO NOTHING', s.user, id, 'new', random(50)];
  const changes = [
    insert,
    (id) => ['DELETE FROM notes WHERE owner = ? AND id = ?', s.user, id],
    (id) => ['UPDATE notes SET rank = ? WHERE owner = ? AND id = ?', random(50), s.user, id],
    (id) => ['UPDATE notes SET text = ? WHERE owner = ? AND id = ?', `text${random(1000)}`, s.user, id],
  ];
  await sql(s.balancer.url, ...Array.from({ length: 40 }, (_, index) => insert(`n${index}`)));
  for (let round = 0; round < 25 || differences < 15; round++) {
    assert.ok(round < 500, 'the node sends no differences');
    await sql(s.balancer.url, ...Array.from({ length: 1 + random(6) }, () => changes[random(4)](`n${random(60)}`)));
    await eventually(async () => {
      const result = await sql(s.balancer.url, ['SELECT id, text FROM notes WHERE owner = ? ORDER BY rank, id', s.user]);
      assert.deepEqual(await s.tab.evaluate('notes.get().rows.map(({ id, text }) => [id, text])'), result);
    });
  }
});

scenario("a second user sees none of the first one's rows, and sends none of their requests", { user: 'ada' }, async (s) => {
  await confirm(s.tab, "add('saved')");
  s.balancer.down();
  await s.tab.evaluate("add('waits')");
  await s.signIn('bob');
  const bob = await s.openTab('bob');
  await shows(s.tab, `[${STATE}, ${IDS}, ${PAUSED}]`, ['closed', [], true]);
  s.balancer.writes = [];
  s.balancer.up();
  await confirm(bob, "add('own')");
  await shows(bob, COUNT, 1);
  assert.deepEqual(await bob.evaluate('[...new Set(seen.flat())]'), ['own']);
  assert.deepEqual(s.balancer.writes.filter(({ path }) => path.includes('ada')), []);

  // A page that still takes Ada for the user is refused by the handler.
  await load(s.tab, 'ada');
  await shows(s.tab, `[${PAUSED}, ${WAITING}, ${IDS}]`, [true, 1, ['waits']]);
  await storesNotes(s.balancer, 'bob', ['own']);
  await s.signIn('ada');
  const second = await s.openTab('ada');
  await storesNotes(s.balancer, 'ada', ['saved', 'waits']);
  await shows([s.tab, second], `[${WAITING}, ${COUNT}]`, [0, 2]);

  await second.evaluate('client.signOut()');
  await shows([s.tab, second], `[${STATE}, ${IDS}]`, ['closed', []]);
  s.balancer.down();
  await load(s.tab, 'ada');
  await shows(s.tab, `[${STATE}, ${IDS}]`, ['offline', []]);
});

scenario("a proxy's pages and redirects confirm and reject nothing", { user: 'portal', kills: false }, async (s) => {
  const html = { 'content-type': 'text/html' };
  const responses = [[200, html], [302, { location: '/blank' }], [403, html], [429, { 'retry-after': '3600' }]];
  s.balancer.intercept = (request, response) => request.method === 'PUT' && responses.length && response.writeHead(...responses.shift()).end('Welcome');
  await s.tab.evaluate("add('a')");
  await shows(s.tab, `[client.outbox.get().waiting[0].attempts, ${REJECTED}, ${IDS}]`, [4, [], ['a']]);
  await s.context.clock.install();
  await load(s.tab, s.user);
  await shows(s.tab, STATE, 'live');
  assert.deepEqual(s.balancer.writes, []);
  await s.context.clock.fastForward(3_600_000);
  await storesNotes(s.balancer, s.user, ['a']);
});

scenario('days offline lose nothing, but an old attempt without a response is not repeated', { user: 'days', kills: false }, async (s) => {
  const hours = (count) => s.context.clock.setSystemTime(Date.now() + count * 3_600_000);
  s.balancer.down();
  await shows(s.tab, STATE, 'offline');
  await s.tab.evaluate("add('a')");
  await shows(s.tab, 'client.outbox.get().waiting[0].attempts > 0', true);
  await hours(72);
  s.balancer.up();
  await shows(s.tab, `[${WAITING}, ${REJECTED}, ${COUNT}]`, [0, [], 1]);

  s.balancer.responsesToLose = Infinity;
  await s.tab.evaluate("add('b')");
  await shows(s.tab, 'client.outbox.get().waiting[0].attempts > 0', true);
  await hours(72 + 25);
  await shows(s.tab, REJECTED, [0]);
  s.balancer.responsesToLose = 0;
  await s.tab.evaluate('client.outbox.retry(client.outbox.get().rejected[0].id)');
  await shows(s.tab, `[${WAITING}, ${REJECTED}, ${COUNT}]`, [0, [], 2]);
});

scenario('an open tab restores the requests of an evicted store', { user: 'store', kills: false }, async (s) => {
  const devtools = await s.context.newCDPSession(s.tab);
  const origin = s.balancer.url;
  s.balancer.down();
  await s.tab.evaluate("add('a')");
  await devtools.send('Storage.clearDataForOrigin', { origin, storageTypes: 'indexeddb' });
  await s.tab.evaluate("add('b')");
  await load(s.tab, s.user);
  await shows(s.tab, IDS, ['a', 'b']);
  s.balancer.up();
  await storesNotes(s.balancer, s.user, ['a', 'b']);
});

test('a full store refuses a request, and still sends those that it has', withLogs(async (t) => {
  const balancer = await new Balancer().start(t, cluster.urls);
  const { context, signIn } = await openProfile(t, browser, balancer.url);
  const tab = await context.newPage();
  const devtools = await context.newCDPSession(tab);
  await devtools.send('Storage.overrideQuotaForOrigin', { origin: balancer.url, quotaSize: 500_000 });
  await signIn('full');
  balancer.down();
  await load(tab, 'full');
  const stored = [];
  await assert.rejects(async () => {
    for (let id = 10; id < 99; id++) {
      await tab.evaluate(`client.send('PUT', '/notes', { id: '${id}', text: Array.from({ length: 3000 }, Math.random).join() })`);
      stored.push(String(id));
    }
  }, /not saved: the browser's storage is full/);
  assert.ok(stored.length > 0);
  balancer.up();
  await shows(tab, WAITING, 0);
  await storesNotes(balancer, 'full', stored);
}));

scenario('followed values, messages, responses and mistakes reach the page', { user: 'values', kills: false }, async (s) => {
  const VALUES = 'notes.get().values.map((row) => [row.value, notes.get().waiting.has(row)])';
  await s.tab.evaluate('window.messages = []; void notes.listen((message) => messages.push(message.payload ?? "missed"))');
  await confirm(s.tab, "client.send('PUT', '/tags', { field: 'colour', value: 'red' })");
  await shows(s.tab, 'messages', ['colour']);
  const { json: first } = await s.tab.evaluate("client.request('POST', '/steps', { text: 'one' })");
  await shows(s.tab, VALUES, [['one', false], ['red', false]]);

  s.balancer.down();
  assert.equal((await s.tab.evaluate("client.request('POST', '/steps', { text: 'never' })")).status, 0);
  await s.tab.evaluate(`client.send('POST', '/steps', { text: 'two' }, [
    notes.putValue({ family: 'lists', key: 'steps:values', field: 'new', value: 'two' }, { behind: '${first}' }),
    notes.removeValue({ family: 'maps', key: 'tags:values', field: 'colour' }),
  ])`);
  await shows(s.tab, VALUES, [['one', false], ['two', true]]);
  s.balancer.up();
  await shows(s.tab, VALUES, [['one', false], ['two', false], ['red', false]]);
  await shows(s.tab, 'messages.includes("missed")', true);

  await assert.rejects(s.tab.evaluate("client.send('PUT', '/notes', new FormData())"), /must be text or JSON/);
  await assert.rejects(s.tab.evaluate("client.send('GET', '/notes', {})"), /cannot have body/);
  await assert.rejects(s.tab.evaluate("client.send('PUT', '/notes', 'x'.repeat(2 ** 20 + 1))"), /larger than 1 MiB/);
  await s.tab.evaluate("window.texts = client.live('/texts'); void texts.subscribe(() => {})");
  await shows(s.tab, 'texts.get().state', 'live');
  await s.tab.evaluate("Promise.all([add('a', 'same'), add('b', 'same')])");
  await shows(s.tab, 'texts.get().state', 'closed');
  await shows(s.tab, 'texts.get().error.reason', /is not unique/);
});

scenario("the guide's till counts each sale once without a majority", { user: 'till', kills: false }, async (s) => {
  const status = (tab) => tab.textContent('#status');
  const items = (tab) => tab.locator('li').allTextContents();
  await s.tab.evaluate("localStorage.setItem('user', 'till')");
  await s.tab.goto('/');
  await allShow([s.tab], status, 'live, total 0');
  await cluster.partitioned(async () => {
    s.balancer.down();
    await s.tab.click('button', { clickCount: 2 });
    await allShow([s.tab], items, ['350 (waiting)', '350 (waiting)']);
    s.balancer.responsesToLose = 2;
    s.balancer.up();
    await allShow([s.tab], items, ['350', '350']);
  });
  for (const url of cluster.urls) await stores({ url }, 'SELECT sum(cents) FROM sales WHERE seller = ?', s.user, [700]);
  await allShow([s.tab], status, 'live, total 700');
});
