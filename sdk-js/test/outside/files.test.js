import assert from 'node:assert/strict';
import test from 'node:test';
import { blob } from '@numax/sdk';
import { node } from '@numax/sdk/test';
import { Hono } from 'hono';
import { compress } from 'hono/compress';
import { cors } from 'hono/cors';
import { etag } from 'hono/etag';
import { secureHeaders } from 'hono/secure-headers';

test('a file survives middleware that copies the response', async () => {
  const copy = async (c, next) => {
    await next();
    c.res = new Response(c.res.body, c.res.clone());
    c.header('x-copied', 'yes');
  };
  const app = new Hono().use(cors(), compress(), etag(), secureHeaders(), copy).get('/', (c) => blob('a').response(c.req.raw));
  const here = node({ default: app });
  await blob('a').put('hello', { type: 'text/plain' });
  const response = await here.fetch('/', { headers: { 'accept-encoding': 'gzip', range: 'bytes=1-' } });
  assert.deepEqual([response.status, await response.text(), response.headers.get('x-copied')], [206, 'ello', 'yes']);
  assert.equal(response.headers.get('content-encoding'), null);
});
