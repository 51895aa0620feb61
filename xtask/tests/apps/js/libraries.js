// The libraries in the table of sdk-js/README.md.

import { zValidator } from '@hono/zod-validator';
import axios from 'axios';
import { addDays } from 'date-fns/addDays';
import { format } from 'date-fns/format';
import { Hono } from 'hono';
import { basicAuth } from 'hono/basic-auth';
import { bearerAuth } from 'hono/bearer-auth';
import { bodyLimit } from 'hono/body-limit';
import { csrf } from 'hono/csrf';
import { html } from 'hono/html';
import { logger } from 'hono/logger';
import { proxy } from 'hono/proxy';
import { requestId } from 'hono/request-id';
import { secureHeaders } from 'hono/secure-headers';
import { timeout } from 'hono/timeout';
import { timing } from 'hono/timing';
import { AutoRouter, cors, withContent } from 'itty-router';
import ky from 'ky';
import { marked } from 'marked';
import { nanoid } from 'nanoid';
import { ofetch } from 'ofetch';
import { v4, v7, version } from 'uuid';
import * as v from 'valibot';
import * as z from 'zod';
import { formOf, outcomes, up } from './support.js';

const late = new Hono().get('/early', (c) => c.text('early'));
const patient = ky.create({ timeout: 100_000 });

export const libraries = {
  ky: () =>
    outcomes(
      () => patient.post(up('/echo'), { json: { n: 1 } }).json(),
      () => patient(up('/moved'), { searchParams: { a: 1 } }).text(),
      () => patient(up('/redirect/404?to=a')),
      () => ky(up('/slow'), { timeout: 20 }),
    ),
  axios: () =>
    outcomes(
      async () => (await axios.post(up('/echo'), { n: 1 })).data,
      async () => (await axios.post(up('/echo'), new URLSearchParams('a=1'))).data,
      async () => (await axios.post(up('/header/content-type'), formOf({ a: 1 }))).data.split('=')[0],
      async () => (await axios(up('/gzip'))).data,
      () => axios(up('/redirect/404?to=a')).catch((error) => error.response.status),
      () => axios(up('/slow'), { timeout: 20 }),
    ),
  ofetch: () => ofetch(up('/echo'), { method: 'POST', body: { n: 1 } }),
  valibot: () => ['a@b.example', 'a'].map((it) => v.is(v.pipe(v.string(), v.email()), it)),
  ids: () => [nanoid().length, version(v4()), version(v7())],
  'date-fns': () => format(addDays(new Date(2030, 0, 31), 1), 'EEE d MMM yyyy'),
  marked: () => marked.parse('*grün*').trim(),
  'late-route': async () => (await late.get('/late', (c) => c.text('late')).request('/late')).text(),
};

const { preflight, corsify } = cors();
const itty = AutoRouter({ base: '/library/itty', before: [preflight], finally: [corsify] });
itty.post('/:name', withContent, ({ name, query, content }) => [name, query, content]);

const ok = (c) => c.text('ok');

export const routes = new Hono()
  .all('/itty/*', (c) => itty.fetch(c.req.raw))
  .post('/zod', zValidator('json', z.object({ mail: z.email(), site: z.url() })), (c) => c.json(c.req.valid('json')))
  .get('/basic', basicAuth({ username: 'a', password: 'b' }), ok)
  .get('/bearer', bearerAuth({ token: 'tea' }), ok)
  .post('/limit', bodyLimit({ maxSize: 10 }), async (c) => c.text(await c.req.text()))
  .post('/csrf', csrf(), ok)
  .get('/stack', logger(), requestId(), secureHeaders(), timing(), (c) => c.html(html`<p>${'<'}`))
  .all('/proxy/:name', (c) => proxy(up(`/${c.req.param('name')}`), { raw: c.req.raw }))
  .get('/timeout', timeout(20), () => fetch(up('/slow')));
