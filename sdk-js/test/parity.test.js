import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import test from 'node:test';
import { fetch as sdkFetch } from '@numax/sdk';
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

test("the option `signal` replaces the default timeout of the SDK's fetch", async (t) => {
  t.mock.method(globalThis, 'fetch', async () => new Response('tea'));
  const { mock } = t.mock.method(AbortSignal, 'timeout');
  const { signal } = new AbortController();
  for (const init of [{}, { signal }, { signal, timeout: 5000 }]) await sdkFetch('http://shop.example', init);
  assert.deepEqual(mock.calls.map((call) => call.arguments[0]), [30_000, 5000]);
});
