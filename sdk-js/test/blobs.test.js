// Files on test nodes, beyond wit/calls.json.

import assert from 'node:assert/strict';
import test from 'node:test';
import { blob, blobs } from '@numax/sdk';
import { node } from '@numax/sdk/test';

function files(options) {
  async function fetch(request) {
    const file = blob(new URL(request.url).pathname.slice(1));
    return request.method === 'PUT' ? Response.json(await file.put(request.body, { type: 'image/png' })) : file.response(request, options);
  }
  return node({ default: { fetch } });
}

const text = (key) => new Response(blob(key).stream()).text();

test('a served file has ranges and an ETag', async () => {
  const here = files();
  assert.equal((await here.fetch('/a')).status, 404);
  const info = await (await here.fetch('/a', { method: 'PUT', body: '0123456789' })).json();
  const etag = `"${info.etag}"`;
  const get = async (headers, method) => {
    const response = await here.fetch('/a', { headers, method });
    return [response.status, await response.text(), response.headers.get('content-range')];
  };
  assert.deepEqual(await get({ range: 'bytes=2-4' }), [206, '234', 'bytes 2-4/10']);
  assert.deepEqual(await get({ range: 'bytes=-3', 'if-range': etag }), [206, '789', 'bytes 7-9/10']);
  assert.deepEqual(await get({ range: 'bytes=8-99' }), [206, '89', 'bytes 8-9/10']);
  assert.deepEqual(await get({ range: 'bytes=10-' }), [416, '', 'bytes */10']);
  assert.deepEqual(await get({ range: 'bytes=2-4', 'if-range': '"old"' }), [200, '0123456789', null]);
  assert.deepEqual(await get({ 'if-none-match': etag }), [304, '', null]);
  assert.deepEqual(await get({}, 'HEAD'), [200, '', null]);
  assert.deepEqual(Object.fromEntries((await here.fetch('/a')).headers), {
    'accept-ranges': 'bytes', 'cache-control': 'private, no-cache', 'content-disposition': 'attachment', 'content-length': '10',
    'content-type': 'image/png', etag, 'x-content-type-options': 'nosniff',
  });
});

test('a response takes a name and headers', async () => {
  const here = files({ inline: true, filename: 'é"\n.png', headers: { 'cache-control': 'max-age=60' } });
  await blob('a').put('x');
  const { headers } = await here.fetch('/a');
  assert.equal(headers.get('content-disposition'), `inline; filename="___.png"; filename*=UTF-8''%C3%A9%22_.png`);
  assert.deepEqual([headers.get('cache-control'), headers.get('content-security-policy')], ['max-age=60', 'sandbox']);
  assert.throws(() => blob('a').response({ inline: true }), TypeError);
  assert.throws(() => blob('a').response(), { code: 'invalid' });
});

test('a large upload reaches a linked node', async () => {
  const [a, b, body] = [files(), files(), 'abc'.repeat(1 << 20)];
  await a.fetch('/big', { method: 'PUT', body });
  assert.equal((await b.fetch('/big')).status, 404);
  await a.sync(b);
  assert.ok((await (await b.fetch('/big')).text()) === body);
});

test('a file is made from text, bytes, a Blob or nothing', async () => {
  node({});
  assert.equal((await blob('f:a').put(new Blob(['a'], { type: 'text/csv' }))).type, 'text/csv');
  await blob('f:b').put(new TextEncoder().encode('b').buffer);
  await blob('f:c').put(null);
  await blob('g').put('é');
  assert.deepEqual(await Promise.all([...blobs('f:')].map(text)), ['a', 'b', '']);
  assert.deepEqual([blob('g').info().size, blob('none').info(), blob('none').stream()], [2, undefined, undefined]);
  await assert.rejects(blob('g').put(undefined), TypeError);
});

test('a failed upload cancels its source and keeps the old file', async () => {
  node({});
  await blob('a').put('old');
  let isCancelled = false;
  const source = new ReadableStream({ pull: (controller) => controller.enqueue(42), cancel: () => void (isCancelled = true) });
  await assert.rejects(blob('a').put(source), TypeError);
  assert.deepEqual([isCancelled, await text('a')], [true, 'old']);
});

test('a stream fails when its file is replaced', async () => {
  node({});
  await blob('a').put(new Uint8Array(1 << 20));
  const reader = blob('a').stream().getReader();
  await reader.read();
  await blob('a').put('new');
  await assert.rejects(reader.read(), { code: 'unavailable' });
});

test('a stream reads a range of bytes', async () => {
  files();
  await blob('a').put(`${'x'.repeat(300_000)}0123456789`);
  const read = (range) => new Response(blob('a').stream(range)).text();
  assert.equal((await read({ offset: 300_002, length: 3 })).slice(0, 20), '234');
  assert.equal(await read({ offset: 300_008, length: 99 }), '89');
  assert.equal(await read({ offset: 400_000 }), '');
  assert.equal(await read({ length: 0 }), '');
  assert.equal((await read({ offset: 1, length: 300_000 })).length, 300_000);
  assert.throws(() => blob('a').stream({ offset: -1 }), /`offset`/);
});
