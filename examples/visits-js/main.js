// Counts visits, in a counter and a set that every node of the cluster shares.

import { Hono } from 'hono';
import { counter, set } from '@numax/sdk';

const visits = counter('demo:visits');
const languages = set('demo:languages');
const state = (c) => c.json({ languages: [...languages], visits: visits.get() });

export default new Hono()
  .get('/', state)
  .post('/visits', (c) => {
    const by = Number(c.req.query('by') ?? 1);
    if (!Number.isSafeInteger(by) || by < 0) return c.text('by must be a whole number, 0 or more', 400);
    visits.increment(by);
    languages.add('javascript');
    return state(c);
  })
  .put('/languages/:name', (c) => { languages.add(c.req.param('name')); return state(c); })
  .delete('/languages/:name', (c) => { languages.remove(c.req.param('name')); return state(c); });
