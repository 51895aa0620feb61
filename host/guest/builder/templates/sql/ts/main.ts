// Events with a limited number of seats, in an SQLite database that every node of the cluster shares.

import { HttpError, SqliteError, database } from '@numax/sdk';
import { and, count, desc, eq } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/d1';
import { Hono } from 'hono';
import { bookings, comments, events } from './schema.ts';

const db = drizzle(database.d1());
const app = new Hono();

app.get('/', (c) => c.redirect('/events'));

app.get('/events', async (c) => {
  const columns = { name: events.name, seats: events.seats, booked: count(bookings.id) };
  const joined = db.select(columns).from(events).leftJoin(bookings, eq(bookings.event, events.id));
  return c.json(await joined.groupBy(events.id).orderBy(desc(events.id)).limit(100));
});

app.post('/events', async (c) => {
  const { name, seats } = (await c.req.json().catch(() => null)) ?? {};
  if (!isText(name) || !Number.isSafeInteger(seats) || seats < 1) throw new HttpError(400, 'send JSON with a name and a number of seats');
  try {
    return c.json(await db.insert(events).values({ name, seats }).returning().get(), 201);
  } catch (error) {
    const { cause } = error as Error;
    if (cause instanceof SqliteError && cause.code === 'SQLITE_CONSTRAINT_UNIQUE') throw new HttpError(409, 'the name is taken');
    throw error;
  }
});

// Requests that write run as if one after another, on whichever node, so no seat is sold twice.
app.put('/events/:name/bookings/:guest', async (c) => {
  const { name, guest } = c.req.param();
  const booking = await db.transaction(async (tx) => {
    const event = await eventNamed(name); // `db` and `tx` share the request's one transaction
    const existing = await tx.select().from(bookings).where(and(eq(bookings.event, event.id), eq(bookings.guest, guest))).get();
    if (existing) return existing;
    if ((await tx.$count(bookings, eq(bookings.event, event.id))) >= event.seats) throw new HttpError(409, 'sold out');
    return tx.insert(bookings).values({ event: event.id, guest }).returning().get();
  }, { behavior: 'immediate' }); // takes the lock first, so that a refusal is up to date too
  return c.json(booking);
});

app.get('/events/:name/comments', async (c) => {
  const event = await eventNamed(c.req.param('name'));
  return c.json(await db.select().from(comments).where(eq(comments.event, event.id)).orderBy(desc(comments.id)).limit(100));
});

// policy.toml lists this table under `merge`, so a node that is cut off still takes comments.
app.post('/events/:name/comments', async (c) => {
  const body = await c.req.text();
  if (!isText(body)) throw new HttpError(400, 'send the comment as text');
  const event = await eventNamed(c.req.param('name'));
  return c.json(await db.insert(comments).values({ event: event.id, body }).returning().get(), 201);
});

async function eventNamed(name: string) {
  const event = await db.select().from(events).where(eq(events.name, name)).get();
  if (!event) throw new HttpError(404, 'no such event');
  return event;
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value.trim() !== '' && value.length <= 1000;
}

export default app;
