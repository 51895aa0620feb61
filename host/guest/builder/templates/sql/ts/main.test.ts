import assert from 'node:assert/strict';
import { test } from 'node:test';
import { node } from '@numax/sdk/test';
import * as app from './main.ts';

const gig = { method: 'POST', body: JSON.stringify({ name: 'gig', seats: 1 }) };

test('an event has its own name, and sells no more seats than it has', async () => {
  const here = node(app);
  assert.equal((await here.fetch('/events', gig)).status, 201);
  assert.equal((await here.fetch('/events', gig)).status, 409);
  assert.equal((await here.fetch('/events/gig/bookings/ada', { method: 'PUT' })).status, 200);
  assert.equal((await here.fetch('/events/gig/bookings/bob', { method: 'PUT' })).status, 409);
  assert.deepEqual(await (await here.fetch('/events')).json(), [{ name: 'gig', seats: 1, booked: 1 }]);
});

test('a node that is cut off takes comments, but no bookings', async (t) => {
  t.mock.method(console, 'error', () => {}); // Hono logs the refused booking
  const [a, b] = [node(app), node(app)];
  await a.sync(b);
  await a.fetch('/events', gig);
  await a.cut(b);
  assert.equal((await b.fetch('/events/gig/bookings/ada', { method: 'PUT' })).status, 503);
  const comment = await (await b.fetch('/events/gig/comments', { method: 'POST', body: 'See you there' })).json();
  await a.sync(b);
  assert.deepEqual(await (await a.fetch('/events/gig/comments')).json(), [comment]);
});
