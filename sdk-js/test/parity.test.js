import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import test from 'node:test';
import { node } from '@numax/sdk/test';
import * as app from './parity-app.js';

const ask = async (path, init) => (await node(app).fetch(path, init)).json();

test('a handler lacks the APIs that a real node lacks, and the test keeps them', async () => {
  assert.deepEqual(await ask('/types'), [...Array(5).fill('undefined'), 'function']);
  assert.equal(await node(app).turn(() => typeof Buffer), 'function');
});

test('a request has a host header', async () => {
  assert.equal(await ask('http://shop.example:81/host'), 'shop.example:81');
});

test("the SDK's fetch follows a redirect only when asked", async (t) => {
  const server = createServer(({ url }, response) => response.writeHead(url === '/' ? 302 : 200, { location: '/a' }).end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  assert.deepEqual(await ask('/redirects', { method: 'POST', body: `http://127.0.0.1:${server.address().port}` }), [302, 302, 200]);
});
