// Responses that the one-call handler and wasi:http could treat differently.

import { Hono } from 'hono';
import { fetch as sdkFetch, map, turn } from '@numax/sdk';
import { sleep, up } from './support.js';

/** What a promise job does after the handler has responded. @type {Record<string, (response: Response) => unknown>} */
const late = {
  rollback: () => turn.rollback(),
  header: (response) => response.headers.set('x', 'late'),
  fetch: () => sdkFetch(up('/plain')),
};

class TwoLines extends Blob {
  /** @override */
  get type() {
    return 'text/plain\nx: injected';
  }
}

export const edges = new Hono()
  .get('/late/:job/:key', (c) => {
    const written = map(`cases:${c.req.param('key')}`);
    written.set('early', '');
    const { size = '0', status = '200' } = c.req.query();
    const response = new Response('x'.repeat(Number(size)), { status: Number(status), headers: { x: 'early' } });
    queueMicrotask(async () => {
      await late[c.req.param('job')](response);
      written.set('late', '');
    });
    return response;
  })
  .get('/written/:key', async (c) => {
    const written = map(`cases:${c.req.param('key')}`);
    for (let tries = 0; tries < 500 && !written.contains('late'); tries++) await sleep(10);
    return c.text(Array.from(written, ([name]) => name).join());
  })
  .get('/header', (c) => c.text('ok', 200, { x: c.req.query('value') ?? '' }))
  .get('/two-lines', () => new Response('ok', new Response(new TwoLines([]))))
  .get('/empty/:status', (c) => new Response(null, { status: Number(c.req.param('status')), headers: { 'content-length': '7' } }))
  .get('/text/:count', (c) => c.text('é€🍵\ud800'.repeat(Number(c.req.param('count')))))
  .get('/url/*', (c) => c.text(c.req.url));
