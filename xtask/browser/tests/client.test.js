// The browser client against three nodes behind a round-robin proxy.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Balancer } from './balancer.js';
import { keepKilling, launchBrowser, load, openProfile, sql, startCluster } from './client-setup.js';
import { Process, freePort, withLogs } from './nodes.js';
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

/** Lets requests run on a node that lacks the previous write, as they do once the client has given that write up. */
function dropRequirement(balancer) {
  balancer.intercept = ({ headers }) => void delete headers['numax-batch'];
}

/** Moves the feed to one node, and then sends requests to another. */
async function split({ balancer, tab, user }, feed, requests) {
  balancer.route([feed]);
  await load(tab, user);
  await shows(tab, STATE, 'live');
  balancer.route([requests]);
}

/** Moves the page's clock on in steps, until the expression is true. Returns the minutes that have passed. */
async function minutesUntil({ context, tab }, expression) {
  let minutes = 0;
  await eventually(async () => {
    await context.clock.fastForward(30_000);
    minutes += 0.5;
    assert.ok(await tab.evaluate(expression));
  });
  return minutes;
}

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
    dropRequirement(s.balancer);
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

test('a page on another origin can import the client', async (t) => {
  const [a, b] = cluster.urls;
  const page = await (await openProfile(t, browser, a)).context.newPage();
  await page.goto('/');
  assert.equal(await page.evaluate((url) => import(url).then((module) => typeof module.connect), `${b}/_numax/client.js`), 'function');
});

scenario('a request waits for a node that has the previous write, also after a direct request', { user: 'chain', kills: false }, async (s) => {
  const [a, b] = cluster.urls;
  await cluster.partitioned(async () => {
    await split(s, a, a);
    await confirm(s.tab, "add('a')");
    const direct = () => s.tab.evaluate("client.request('PUT', '/notes', { id: 'direct', text: 'x' }).then((reply) => reply.status)");
    s.balancer.route([b]);
    assert.equal(await direct(), 503);
    s.balancer.route([a]);
    assert.equal(await direct(), 200);
    s.balancer.route([b]);
    await s.tab.evaluate(`client.send('POST', '/sql', [["DELETE FROM notes WHERE owner = 'chain' AND id = 'a'"]])`);
    await shows(s.tab, 'client.outbox.get().waiting[0]?.reply?.status', 503);
    s.balancer.route([a]);
    await shows(s.tab, WAITING, 0);
  });
  for (const url of [a, b]) await storesNotes({ url }, s.user, ['direct']);
});

scenario('the outbox gives up a lost write once, and does not count time offline', { user: 'lost', kills: false }, async (s) => {
  const [a, b] = cluster.urls;
  const STATUS = 'client.outbox.get().waiting[0]?.reply?.status';
  await s.context.clock.install();
  await s.context.routeWebSocket(/notes/, () => {});
  await load(s.tab, s.user);
  await cluster.partitioned(async () => {
    s.balancer.route([a]);
    await confirm(s.tab, "add('a')");
    s.balancer.route([b]);
    await s.tab.evaluate("Promise.all([add('refused', ''), add('b')])");
    await shows(s.tab, STATUS, 503);
    s.balancer.down();
    await shows(s.tab, STATUS, 0);
    await s.context.clock.fastForward(3_600_000);
    s.balancer.up();
    s.balancer.writes = [];
    // Only the date jumps, because running the timers would make the attempts time out.
    await eventually(async () => {
      if (await s.tab.evaluate(STATUS)) {
        await s.context.clock.setSystemTime((await s.tab.evaluate('Date.now()')) + 60_000);
        await s.tab.evaluate('client.resume()');
      }
      assert.equal(await s.tab.evaluate(WAITING), 0);
    });
    assert.ok(s.balancer.writes.length >= 9);
    assert.equal(s.balancer.writes.filter(({ key }) => key !== s.balancer.writes[0].key).length, 1);
    await shows(s.tab, REJECTED, [422]);
  });
});

scenario('an overdue write sets lagging, hides no newer row, and is dropped in the end', { user: 'overdue', kills: false }, async (s) => {
  const [a, b] = cluster.urls;
  const view = '[notes.get().lagging, notes.get().rows.map((row) => row.text)]';
  await s.context.clock.install();
  await cluster.partitioned(async () => {
    await split(s, b, a);
    await confirm(s.tab, "add('only', 'unseen')");
    await confirm(s.tab, "add('row', '5')");
    await s.context.clock.fastForward(5000);
    await shows(s.tab, view, [true, ['unseen', '5']]);
    s.balancer.route([b]);
    dropRequirement(s.balancer);
    await confirm(s.tab, "add('row', '7')");
    await sql(b, ["UPDATE notes SET text = '9' WHERE owner = 'overdue'"]);
    await shows(s.tab, view, [true, ['9', 'unseen']]);

    assert.ok((await minutesUntil(s, `${IDS}.length === 1`)) >= 8);
    await load(s.tab, s.user);
    await shows(s.tab, STATE, 'live');
    assert.deepEqual(await s.tab.evaluate(view), [false, ['9']]);
  });
});

scenario("a node without the module rejects nothing, but a module's 404 does", { user: 'undeployed', kills: false }, async (s) => {
  const http = `127.0.0.1:${await freePort()}`;
  // A node that has never had a module listens only if it serves documents.
  const flags = ['--http', http, '--http-yjs', '/doc/*', '--transport', 'tcp', '--listen', '127.0.0.1:0'];
  const empty = await new Process(['serve', '--data', 'empty', ...flags]).start();
  s.balancer.route([`http://${http}`]);
  await s.tab.evaluate("add('a')");
  await shows(s.tab, `[client.outbox.get().waiting[0]?.reply?.status, ${REJECTED}]`, [404, []]);
  s.balancer.route(cluster.urls);
  await storesNotes(s.balancer, s.user, ['a']);
  await empty.kill();

  // A module that may not write responds without `numax-batch`.
  s.balancer.intercept = ({ url }, response) => url.startsWith('/missing') && response.writeHead(404).end('not found');
  await confirm(s.tab, "client.send('POST', '/missing', {})");
  await shows(s.tab, REJECTED, [404]);
});

scenario('optimistic rows go to their places', { user: 'places', kills: false }, async (s) => {
  s.balancer.down();
  await s.tab.evaluate(`client.send('POST', '/log', {}, [
    notes.put({ id: 'a' }), notes.put({ id: 'b' }, { first: true }), notes.put({ id: 'c' }, { before: 'a' }),
    notes.put({ id: 'd' }, { before: 'none' }), notes.update({ id: 'b' }, { behind: 'a' }), notes.update({ id: 'a' }, { before: 'a' }),
    notes.put({ id: 'e' }, { first: true }), notes.remove('c'),
  ])`);
  await shows(s.tab, IDS, ['e', 'a', 'b', 'd']);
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
    dropRequirement(s.balancer);
    await confirm(s.tab, "client.send('POST', '/sql', [[\"INSERT INTO notes VALUES ('many', 'x', 'x', 0)\"]], [notes.put({ id: 'guess' })])");
    await shows(s.tab, `[${IDS}.includes('x'), ${IDS}.includes('guess')]`, [true, false]);
  });
  await shows(s.tab, view, ['live', false, 121, 121]);
});

scenario('a row stays when its repeat writes nothing and the feed lacks the first attempt', { user: 'repeat', kills: false }, async (s) => {
  const [a, b] = cluster.urls;
  let answers = 0;
  s.tab.on('websocket', (socket) => socket.on('framereceived', ({ payload }) => (answers += payload.includes('"includes"'))));
  s.balancer.route([b]);
  await load(s.tab, s.user);
  await shows(s.tab, STATE, 'live');
  await cluster.partitioned(async () => {
    s.balancer.route([a]);
    s.balancer.responsesToLose = 1;
    const insert = "INSERT INTO notes VALUES ('repeat', 'a', 'a', 0) ON CONFLICT DO NOTHING";
    await confirm(s.tab, `client.send('POST', '/sql', [["${insert}"]], [notes.put({ id: 'a' })])`);
    await sleep(500);
    assert.deepEqual([answers, await s.tab.evaluate(IDS)], [0, ['a']]);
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
  await s.tab.goto('/');
  await allShow([s.tab], status, 'Sign in first.');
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

  s.balancer.intercept = ({ method }, response) => method === 'POST' && response.writeHead(422).end('The till is closed.');
  await s.tab.click('button');
  await allShow([s.tab], (tab) => tab.textContent('#rejected'), 'Not saved: The till is closed.');
});
