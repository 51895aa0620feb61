// examples/box_office on three nodes: the recipes of docs/guides/locks.md.

import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { Cluster, copyExample, withLogs } from './nodes.js';
import { eventually } from './wait.js';

const cluster = new Cluster();

/** Sends a request to the node `number` modulo 3. The result has the status and the properties of the body. */
async function send(number, path, body, key) {
  const headers = key ? { 'idempotency-key': key } : {};
  const response = await fetch(cluster.urls[number % 3] + path, { method: 'POST', headers, body: JSON.stringify(body) });
  return { status: response.status, ...(response.ok ? await response.json() : { text: await response.text() }) };
}

/** A 503 has no effect, and a slow machine can cause one, so this sends the request again. */
async function post(...request) {
  let response;
  await eventually(async () => assert.notEqual((response = await send(...request)).status, 503));
  return response;
}

/** Sends requests to all nodes at once. */
const race = (count, ...request) => Promise.all(Array.from({ length: count }, (_, number) => post(number, ...request)));
const statuses = (responses) => responses.map(({ status }) => status).sort();

before(withLogs(async () => {
  const voters = ['a', 'b', 'c'].flatMap((name) => ['--voter', name]);
  await cluster.start(copyExample('box_office'), (name) => ['--node-name', name, ...voters]);
}));

test('a name has one user, and an event has 30 seats', withLogs(async () => {
  assert.deepEqual(statuses(await race(3, '/users', { name: 'ada' })), [200, 409, 409]);
  assert.deepEqual(statuses(await race(36, '/tickets', { event: 'opera' })), [...Array(30).fill(200), ...Array(6).fill(409)]);
  assert.deepEqual(statuses([await post(0, '/users', { name: 'Ada' }), await post(0, '/users', null)]), [400, 400]);
}));

test('a transfer counts once, and a refused one can be sent again', withLogs(async () => {
  const transfer = { sender: 'ada', receiver: 'bob', amount: 60 };
  assert.deepEqual((await race(3, '/transfers', transfer, 'first')).map(({ isRepeat }) => isRepeat).sort(), [false, true, true]);
  assert.equal((await post(1, '/transfers', transfer, 'second')).status, 409);
  assert.equal((await post(2, '/transfers', { sender: 'bob', receiver: 'ada', amount: 20 }, 'first')).isRepeat, false);
  assert.equal((await post(0, '/transfers', transfer, 'second')).isRepeat, false);
  assert.equal((await post(1, '/transfers', { ...transfer, amount: 1 }, 'third')).status, 409);
}));

test('a used key confirms no other transfer, and may stand in quotes', withLogs(async () => {
  const transfer = { sender: 'cy', receiver: 'dee', amount: 10 };
  assert.equal((await post(0, '/transfers', transfer, '"Key_1"')).isRepeat, false);
  assert.equal((await post(1, '/transfers', transfer, 'Key_1')).isRepeat, true);
  for (const other of [{ receiver: 'eve' }, { amount: 11 }]) assert.equal((await post(2, '/transfers', { ...transfer, ...other }, 'Key_1')).status, 422);
  for (const key of [undefined, '""', 'k'.repeat(256)]) assert.equal((await post(0, '/transfers', transfer, key)).status, 400);
}));

test('an expired hold goes to the next buyer, and a paid one does not', withLogs(async () => {
  const event = 'ballet';
  await race(28, '/tickets', { event });
  const [paid, late] = await race(2, '/holds', { event, seconds: 1 });
  const payments = await race(3, '/payments', { event, ticket: paid.ticket, payment: 'one' });
  assert.deepEqual(payments.map(({ isRepeat }) => isRepeat).sort(), [false, true, true]);
  assert.equal((await post(1, '/payments', { event, ticket: late.ticket, payment: 'one' })).status, 422);
  await eventually(async () => assert.equal((await post(2, '/tickets', { event })).status, 200));
  assert.equal((await post(1, '/payments', { event, ticket: late.ticket, payment: 'two' })).status, 410);
  assert.equal((await post(0, '/tickets', { event })).status, 409);
}));

test('a node without a majority tells the client only to try again', withLogs(async () => {
  await cluster.partitioned(async () => {
    assert.deepEqual(await send(0, '/users', { name: 'alone' }), { status: 503, text: 'temporarily unavailable; try again\n' });
  });
  assert.equal((await post(0, '/users', { name: 'alone' })).status, 200);
}));
