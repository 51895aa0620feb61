// What routers do with a thrown error, and what becomes of a request's timers.

import { Hono } from 'hono';
import { HTTPException } from 'hono/http-exception';
import { stream } from 'hono/streaming';
import { Hono as TinyHono } from 'hono/tiny';
import { AutoRouter, StatusError } from 'itty-router';
import { map, turn } from '@numax/sdk';
import { sleep } from './support.js';

/** @import { Context } from 'hono' */

/** @type {(c: Context, field: string) => void} */
const write = (c, field) => map(`cases:errors:${c.req.query('key')}`).set(field, '');

/** @type {(c: Context) => never} */
function refuse(c) {
  write(c, 'handler');
  throw new HTTPException(409, { message: 'sold out' });
}

/** @type {(error: Error, c: Context) => Response} */
function ownHandler(_error, c) {
  write(c, 'on-error');
  return c.text('handled', 422);
}

const tiny = new TinyHono().get('*', refuse);

const itty = AutoRouter().get('*', (_request, c) => {
  write(c, 'handler');
  throw new StatusError(409, 'sold out');
});

export const errors = new Hono()
  .get('/kept', (c) => c.text(Array.from(map(`cases:errors:${c.req.query('key')}`), ([field]) => field).join() || 'nothing'))
  .get('/plain', refuse)
  .get('/async', async (c) => refuse(c))
  .get('/middleware', (_c, next) => next(), refuse)
  .route('/own', new Hono().get('/', refuse).onError(ownHandler))
  .get('/tiny', (c) => tiny.fetch(c.req.raw))
  .get('/itty', (c) => itty.fetch(c.req.raw, c))
  .get('/stream', (c) =>
    stream(c, async (out) => {
      await out.write('one');
      await sleep(1);
      refuse(c);
    }),
  )
  .get('/returned', (c) => {
    write(c, 'handler');
    return c.text('wrong password', 401);
  })
  .get('/redirect', (c) => {
    write(c, 'handler');
    throw new HTTPException(303);
  })
  .get('/order', (c) => {
    if (!turn.once('order')) return c.text('already done');
    return c.req.query('key') ? refuse(c) : c.text('ordered');
  })
  .get('/timers', (c) => {
    setTimeout(() => write(c, 'timeout'), 20);
    setInterval(() => write(c, 'interval'), 20);
    return c.text('ok');
  })
  .get('/late-timer', (c) => {
    queueMicrotask(() => setTimeout(() => write(c, 'timeout'), 20));
    return c.text('ok');
  })
  .get('/wait', async (c) => {
    await sleep(60);
    return c.text('ok');
  });
