// examples/conduit on three nodes. The variable RACES sets how often each race is run.

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { Cluster, copyExample, numax, withLogs } from './nodes.js';
import { openPages } from './pages.js';
import { allShow, eventually } from './wait.js';

const RACES = Number(process.env.RACES ?? 10);
const NODES = [0, 1, 2];
const password = 'correct horse';
const cluster = new Cluster();

/** Sends a request such as `GET /tags` to one node. The result has the status and the properties of the body. */
async function api(node, request, { token, key, ...body } = {}) {
  const [method, path] = request.split(' ');
  const headers = { ...(token && { authorization: `Token ${token}` }), ...(key && { 'idempotency-key': key }) };
  const content = Object.keys(body).length ? { body: JSON.stringify(body) } : {};
  const response = await fetch(`${cluster.urls[node]}/api${path}`, { method, headers, ...content });
  const isJson = response.headers.get('content-type')?.includes('json');
  return { status: response.status, ...(isJson ? await response.json() : { text: await response.text() }) };
}

const onAll = (check) => Promise.all(NODES.map((node) => eventually(() => check(node))));
const register = (node, username, email = `${username}@example.com`) => api(node, 'POST /users', { user: { username, email, password } });

/** Registers a user, and waits until every node knows it. */
async function signUp(username) {
  const response = await register(0, username);
  assert.equal(response.status, 201, JSON.stringify(response));
  await onAll(async (node) => assert.equal((await api(node, `GET /profiles/${username}`)).status, 200));
  return response.user.token;
}

async function publish(token, title, tagList = []) {
  const response = await api(0, 'POST /articles', { token, article: { title, description: 'About it', body: `All on ${title}`, tagList } });
  assert.equal(response.status, 201, JSON.stringify(response));
  await onAll(async (node) => assert.equal((await api(node, `GET /articles/${response.article.slug}`)).status, 200));
  return response.article;
}

async function slugs(node, query, token) {
  const { articles, articlesCount } = await api(node, `GET /articles${query}`, { token });
  return [articlesCount, ...articles.map(({ slug }) => slug)];
}

/** The mail service. It delivers each key's first e-mail, but responds with 502. It refuses a retry that has another body. */
const sent = new Map();
const retried = new Set();
const mailService = createServer(async (request, response) => {
  const key = request.headers['idempotency-key'];
  const mail = await json(request);
  if (!sent.has(key)) {
    sent.set(key, mail);
    response.statusCode = 502;
  } else if (isDeepStrictEqual(sent.get(key), mail)) retried.add(key);
  else response.statusCode = 422;
  response.setHeader('connection', 'close').end();
}).unref();

/** Requests a reset token for each of these users from the first node, and waits until the retries of the e-mails have succeeded. */
async function resetTokens(usernames) {
  const earlier = retried.size;
  for (const name of usernames) await api(0, 'POST /users/forgot-password', { user: { email: `${name}@example.com` } });
  await eventually(() => assert.equal(retried.size, earlier + usernames.length));
  // Batches arrive in order, so a node that has this user has the tokens.
  await signUp(`after-${usernames[0]}`);
  return [...retried].slice(earlier).map((key) => sent.get(key).text.split(' ').at(-1));
}

/** A reset token for each race. A reset ends its user's other tokens, so each has a user of its own. */
async function tokensForRaces(prefix) {
  const usernames = Array.from({ length: RACES }, (_, round) => prefix + round);
  for (const username of usernames) await signUp(username);
  return resetTokens(usernames);
}

/** Sends one request to each node at once. A node that is down has the status 0. */
const race = async (send) => (await Promise.all(NODES.map((node) => send(node).then(({ status }) => status, () => 0)))).sort();
const raceForName = (name) => race((node) => register(node, name, `${name}-${node}@example.com`));
const raceForToken = (token) => race((node) => api(node, 'POST /users/reset-password', { user: { token, password: `${password} ${node}` } }));

before(withLogs(async () => {
  const voters = ['a', 'b', 'c'].flatMap((name) => ['--voter', name]);
  await once(mailService.listen(0, '127.0.0.1'), 'listening');
  const [project, origin] = [copyExample('conduit'), `http://127.0.0.1:${mailService.address().port}`];
  const policy = join(project, 'policy.toml');
  writeFileSync(policy, readFileSync(policy, 'utf8').replace('https://mail.example', origin));
  const settings = ['--env', 'JWT_SECRET=only-for-this-test', '--env', `MAIL_URL=${origin}/send`];
  await cluster.start(project, (name) => ['--node-name', name, ...settings, ...voters]);
  // New voters wait before their first vote.
  let attempt = 0;
  await onAll(async (node) => assert.equal((await register(node, `first-${attempt++}`)).status, 201));
}));

test('accounts have unique names, a login limit and an avatar', withLogs(async () => {
  const token = await signUp('ada');
  assert.deepEqual(await register(1, 'Ada', 'other@example.com'), { status: 409, errors: { username: ['has already been taken'] } });
  assert.deepEqual(await register(1, 'grace', 'ADA@example.com'), { status: 409, errors: { email: ['has already been taken'] } });
  assert.equal((await register(1, 'grace')).status, 201, 'the refused registration left its name free');
  assert.deepEqual((await register(1, 'ada')).errors, { username: ['has already been taken'] });
  assert.deepEqual([(await register(1, 'Émile', 'e1@example.com')).status, (await register(1, 'émile', 'e2@example.com')).status], [201, 409]);
  assert.equal((await register(1, ' ')).status, 422);
  assert.equal((await api(1, 'GET /user', { token: 'forged' })).status, 401);

  const { user } = await api(2, 'PUT /user', { token, user: { username: 'lovelace', bio: 'Counts' } });
  assert.deepEqual({ ...user, token }, { username: 'lovelace', email: 'ada@example.com', bio: 'Counts', image: null, token });
  assert.equal((await register(2, 'ada', 'second@example.com')).status, 201, 'the old name is free');

  const login = async (guess) => (await api(0, 'POST /users/login', { user: { email: 'ada@example.com', password: guess } })).status;
  assert.equal(await login(password), 200);
  const guesses = [];
  // A new window can begin between two guesses.
  while (guesses.at(-1) !== 429 && guesses.length < 11) guesses.push(await login('wrong'));
  assert.deepEqual(guesses.slice(-6), [401, 401, 401, 401, 401, 429]);
  const guess = async () => (await api(0, 'POST /users/login', { user: { email: 'eve@example.com', password } })).status;
  const burst = await Promise.all(Array.from({ length: 30 }, guess));
  assert.ok(burst.filter((status) => status === 401).length <= 10, `at most five in each of two windows: ${burst}`);

  const image = randomBytes(3_000_000);
  const upload = (type) => fetch(`${cluster.urls[0]}/api/user/avatar`, { method: 'PUT', body: image, headers: { authorization: `Token ${token}`, 'content-type': type } });
  const path = (await (await upload('image/png')).json()).user.image;
  await onAll(async (node) => assert.ok(image.equals(Buffer.from(await (await fetch(cluster.urls[node] + path)).arrayBuffer()))));
  const part = await fetch(cluster.urls[1] + path, { headers: { range: 'bytes=1000000-1000009' } });
  assert.deepEqual([part.status, part.headers.get('content-type')], [206, 'image/png']);
  assert.deepEqual(Buffer.from(await part.arrayBuffer()), image.subarray(1_000_000, 1_000_010));
}));

test('a name stays taken until its owner gives it up', withLogs(async () => {
  const [veteran, token] = [await signUp('Veteran'), await signUp('newcomer')];
  for (const title of ['Old news', 'Older news']) await publish(veteran, title);
  const article = async (title) => (await api(2, 'POST /articles', { token, article: { title, description: 'd', body: 'b' } })).article.slug;
  const attempts = async () => [
    (await register(2, 'VETERAN', 'unused@example.com')).status, (await register(2, 'unused', 'veteran@example.com')).status,
    (await article('Old news')) === 'old-news', (await article('Older news')) === 'older-news',
  ];
  assert.deepEqual(await attempts(), [409, 409, false, false]);
  assert.equal((await api(2, 'PUT /user', { token, user: { username: 'veteran', bio: 'Lost' } })).status, 409);
  assert.equal((await api(2, 'GET /user', { token })).user.bio, null);

  assert.equal((await api(2, 'PUT /user', { token: veteran, user: { username: 'veteran' } })).status, 200);
  assert.deepEqual(await attempts(), [409, 409, false, false], 'another spelling keeps the name');
  await api(2, 'PUT /user', { token: veteran, user: { username: 'retired', email: 'retired@example.com' } });
  await api(2, 'PUT /articles/old-news', { token: veteran, article: { title: 'No news' } });
  await api(2, 'DELETE /articles/older-news', { token: veteran });
  assert.deepEqual(await attempts(), [201, 201, true, true]);
}));

test('lists, search and counts follow the articles, also after a partition', withLogs(async () => {
  const [writer, reader] = [await signUp('writer'), await signUp('reader')];
  await publish(writer, 'Green tea', ['tea', 'green']);
  await publish(writer, 'Black tea', ['tea']);
  assert.equal((await api(1, 'PUT /articles/green-tea', { token: reader, article: { body: 'mine' } })).status, 403);

  assert.equal((await api(1, 'POST /profiles/writer/follow', { token: reader })).profile.following, true);
  const { article } = await api(1, 'POST /articles/green-tea/favorite', { token: reader });
  assert.deepEqual([article.favorited, article.favoritesCount, article.tagList, article.author.following], [true, 1, ['green', 'tea'], true]);
  assert.deepEqual((await api(1, 'GET /tags')).tags, ['green', 'tea']);
  assert.deepEqual(await slugs(1, '/feed', reader), [2, 'black-tea', 'green-tea']);
  assert.deepEqual(await slugs(1, '?author=writer&tag=tea&limit=1&offset=1'), [2, 'green-tea']);
  assert.deepEqual(await slugs(1, '?favorited=reader'), [1, 'green-tea']);
  assert.deepEqual(await slugs(1, '?search=black%20%22tea'), [1, 'black-tea']);
  assert.deepEqual(await slugs(1, '?search=tea%00%20bla'), [1, 'black-tea']);

  const comment = (node, slug) => api(node, `POST /articles/${slug}/comments`, { token: reader, comment: { body: 'Fine' } });
  // A node needs a majority once, to reserve the ids of its comments.
  for (const node of NODES) assert.equal((await comment(node, 'black-tea')).status, 201);
  await cluster.partitioned(async () => {
    const edit = (node, word) => api(node, 'PUT /articles/green-tea', { token: writer, article: { title: 'Green tea', body: word, tagList: [word] } });
    assert.equal((await edit(0, 'first')).status, 200);
    await sleep(5);
    assert.equal((await edit(1, 'second')).status, 200);
    for (const node of NODES) assert.equal((await comment(node, 'green-tea')).status, 201);
    assert.equal((await api(2, 'POST /articles/green-tea/favorite', { token: writer })).status, 200);
    assert.equal((await api(2, 'POST /profiles/reader/follow', { token: writer })).status, 200);
    assert.equal((await api(2, 'PUT /user', { token: writer, user: { username: 'writer', bio: 'Offline', password } })).status, 200);
    assert.equal((await register(2, 'alone')).status, 503, 'a unique name needs a majority');
    assert.equal((await api(0, 'DELETE /articles/black-tea', { token: writer })).status, 503, 'so does freeing a slug');
  });
  await onAll(async (node) => {
    const { article: merged } = await api(node, 'GET /articles/green-tea');
    assert.deepEqual([merged.body, merged.tagList, merged.favoritesCount, merged.author.bio], ['second', ['first', 'second'], 2, 'Offline']);
    assert.deepEqual([await slugs(node, '?tag=green'), await slugs(node, '?tag=second')], [[0], [1, 'green-tea']]);
    assert.deepEqual(await slugs(node, '?author=writer'), [2, 'black-tea', 'green-tea']);
    assert.deepEqual((await api(node, 'GET /tags')).tags, ['first', 'second', 'tea']);
    for (const slug of ['green-tea', 'black-tea']) assert.equal((await api(node, `GET /articles/${slug}/comments`)).comments.length, 3);
  });
  await eventually(async () => assert.equal((await register(2, 'alone')).status, 201));
}));

test('deleting an article deletes more comments than one turn can', withLogs(async () => {
  const token = await signUp('popular');
  const tagList = Array.from({ length: 101 }, (_, number) => `tag${number}`);
  const { slug } = await publish(token, 'Much discussed', tagList.slice(1));
  assert.equal((await api(0, `PUT /articles/${slug}`, { token, article: { tagList } })).status, 422);
  assert.equal((await api(0, `POST /articles/${slug}/favorite`, { token })).status, 200);
  // A comment has six columns. After the first part, 999 of them share a turn with the tags.
  let left = 1999;
  await Promise.all(Array.from({ length: 8 }, async () => {
    while (left-- > 0) assert.equal((await api(0, `POST /articles/${slug}/comments`, { token, comment: { body: 'x'.repeat(2000) } })).status, 201);
  }));
  const [[article]] = JSON.parse(await numax('sql', 'conduit', '--data', 'a', '--json', `SELECT id FROM articles WHERE slug = '${slug}'`)).rows;
  assert.equal((await api(0, `DELETE /articles/${slug}`, { token })).status, 204);
  const children = ['comments', 'favorites', 'tags'].map((table) => `SELECT 1 FROM ${table} WHERE article = '${article}'`).join(' UNION ');
  await onAll(async (node) => {
    assert.equal((await api(node, `GET /articles/${slug}`)).status, 404);
    assert.deepEqual(JSON.parse(await numax('sql', 'conduit', '--data', 'abc'[node], '--json', children)).rows, []);
  });
}));

test('articles with one title get different slugs', withLogs(async () => {
  const token = await signUp('columnist');
  const article = { title: 'Weekly notes', description: 'd', body: 'b' };
  const responses = await Promise.all(NODES.map((node) => api(node, 'POST /articles', { token, article })));
  const all = responses.map((response) => response.article.slug).sort();
  assert.deepEqual([all[0], new Set(all).size], ['weekly-notes', 3]);
  const { slug, tagList } = await publish(token, 'Feed', ['half an emoji \ud83d']);
  assert.deepEqual(tagList, ['half an emoji \ufffd']);
  assert.match((await api(0, `PUT /articles/${slug}`, { token, article })).article.slug, /^weekly-notes-\w{10}$/);
}));

test('a new password ends the older session tokens and reset tokens', withLogs(async () => {
  const allRespond = (token, status) => onAll(async (node) => assert.equal((await api(node, 'GET /user', { token })).status, status));
  const reset = (token) => api(0, 'POST /users/reset-password', { user: { token, password: 'the second one' } });
  const first = await signUp('careful');
  const [older, newer] = await resetTokens(['careful', 'careful']);
  const second = (await reset(newer)).user.token;
  assert.equal((await reset(older)).status, 422);
  await allRespond(first, 401);
  await allRespond(second, 200);
  const third = (await api(1, 'PUT /user', { token: second, user: { password } })).user.token;
  await allRespond(second, 401);
  await allRespond(third, 200);
  await allRespond((await api(2, 'POST /users/login', { user: { email: 'careful@example.com', password } })).user.token, 200);
}));

test('a page on one node shows a comment that was written on another', withLogs(async (t) => {
  const { slug } = await publish(await signUp('host'), 'Live');
  const pages = await openPages(t, cluster.urls.slice(1).map((url) => `${url}/#${slug}`));
  for (const [name, value] of Object.entries({ email: 'guest@example.com', password, username: 'guest' })) await pages[0].fill(`#account [name=${name}]`, value);
  await pages[0].click('#account button');
  const markup = '<img src=x onerror="throw 1">';
  await pages[0].fill('#comment input', markup);
  await pages[0].click('#comment button');
  const comments = (page) => page.$$eval('#comments li', (items) => items.map((item) => item.firstChild.textContent));
  await allShow(pages, comments, [markup]);
  if (process.env.SCREENSHOT) await pages[0].screenshot({ path: process.env.SCREENSHOT });

  const { user } = await api(1, 'POST /users/login', { user: { email: 'guest@example.com', password } });
  const [{ id }] = (await api(1, `GET /articles/${slug}/comments`)).comments;
  assert.equal((await api(1, `DELETE /articles/${slug}/comments/${id}`, { token: user.token })).status, 204);
  await allShow(pages, comments, []);
}));

test('a comment with an Idempotency-Key is posted once, whichever nodes get it', withLogs(async () => {
  const [token, other] = [await signUp('repeater'), await signUp('bystander')];
  const { slug } = await publish(token, 'Again');
  const post = (node, key, author = token) => api(node, `POST /articles/${slug}/comments`, { token: author, key, comment: { body: key } });
  for (let round = 0; round < RACES; round++) {
    const [first, ...repeats] = await Promise.all(NODES.map((node) => post(node, `key-${round}`)));
    assert.deepEqual([first.status, ...repeats], [201, first, first]);
  }
  const repeat = (key, body) => api(2, `POST /articles/${slug}/comments`, { token, key, comment: { body } });
  assert.deepEqual([(await repeat('"key-0"', 'key-0')).status, (await repeat('key-0', 'another text')).status], [201, 422]);
  assert.equal((await post(1, 'key-0', other)).comment.author.username, 'bystander');
  await onAll(async (node) => assert.equal((await api(node, `GET /articles/${slug}/comments`)).comments.length, RACES + 1));
}));

test('each race for a name or a reset token has exactly one winner', withLogs(async () => {
  for (let round = 0; round < RACES; round++) assert.deepEqual(await raceForName(`racer${round}`), [201, 409, 409]);
  for (const token of await tokensForRaces('forgetful')) assert.deepEqual(await raceForToken(token), [200, 422, 422]);
}));

test('no race has two winners while nodes are killed', withLogs(async (t) => {
  const tokens = await tokensForRaces('unlucky');
  const progress = { isDone: false, kills: 0, winners: 0 };
  const killing = (async () => {
    while (!progress.isDone) {
      const node = cluster.nodes[progress.kills++ % 3];
      await node.kill();
      await node.start();
      await sleep(2000);
    }
  })();
  try {
    for (const [round, token] of tokens.entries()) {
      for (const statuses of [await raceForName(`survivor${round}`), await raceForToken(token)]) {
        const winners = statuses.filter((status) => status === 200 || status === 201).length;
        assert.ok(winners <= 1, `round ${round}: ${statuses}`);
        progress.winners += winners;
      }
    }
  } finally {
    progress.isDone = true;
    await killing;
  }
  assert.ok(progress.winners > 0);
  t.diagnostic(`${progress.winners} of ${2 * RACES} races had a winner, with ${progress.kills} kills`);
}));
