// What the documentation shows of everything but counting visits.

import { Hono } from 'hono';
import { stream } from 'hono/streaming';
import {
  HttpError, counter, cron, every, follow, json, list, map, onPeer, pnCounter, publish, register, subscribe, turn, watch,
} from '@numax/sdk';

export const heard = [];
const app = new Hono();
export default app;

const todos = map('todos'); // id → { title, done }

app.get('/todos', (c) => c.json(Object.fromEntries(Array.from(todos, ([id, todo]) => [id, todo.json()]))));
app.put('/todos/:id', async (c) => { todos.set(c.req.param('id'), json(await c.req.json())); return c.body(null, 204); });
app.get('/events', (c) => { follow(todos); return c.body(null); });
app.post('/transfer', async (c) => {
  const { source, target, amount } = await c.req.json();
  turn.lockHere(source);
  pnCounter(source).decrement(amount);
  pnCounter(target).increment(amount);
  if (pnCounter(source).get() < 0) throw new HttpError(409, 'not enough'); // takes both back
  return c.body(null, 204);
});

app.post('/stock/:key', (c) => { pnCounter(c.req.param('key')).increment(10); return c.body(null, 204); });
app.get('/', (c) => c.text(c.env.GREETING));
app.get('/export', (c) => stream(c, async (out) => { for (const [id, todo] of todos) await out.write(`${id} ${todo}\n`); }));
app.post('/fail/:how', (c) => {
  counter('tries').increment();
  const how = c.req.param('how');
  if (how === 'error') throw new Error('as told');
  if (how === 'object') register('a').set({ not: 'bytes' });
  return c.text(how, Number(how));
});
app.post('/echo', (c) => c.body(c.req.raw.body));
app.post('/break', (c) => {
  const pull = () => { counter('tries').increment(); throw new Error('as told'); };
  return c.body(new ReadableStream({ pull }, { highWaterMark: 0 }));
});
app.post('/order', (c) => { publish('orders.new', json({ item: 'tea' })); return c.text('', Number(c.req.query('status') ?? 200)); });

every(30_000, () => { heard.push('tick'); counter('ticks').increment(); });
cron('0 6 * * *', () => { heard.push('morning'); });
watch(todos, (changes) => { heard.push(...changes.map(({ key, entries, remote }) => `${key} ${entries} ${remote ? 'there' : 'here'}`)); });
subscribe('orders.>', ({ topic, payload }) => { heard.push(`${topic} ${payload.json().item}`); });
onPeer(({ state }) => { heard.push(state); });

export function init() { list('log').insert('last', 'begin'); }
export function shutdown() { list('log').insert('last', 'end'); }
export function run() { list('log').insert('last', 'run'); } // only on a test node
