// The guest's Headers and bodies, beside those of Node.js.

import assert from 'node:assert/strict';
import test from 'node:test';
import { formatHead } from '../src/head.js';
import { Headers } from '../src/web/headers.js';
import { Response } from '../src/web/response.js';
import { installStreams } from '../src/web/streams.js';
import { messageCases } from './messages.js';

const expected = {};
for (const [name, run] of Object.entries(messageCases(globalThis))) expected[name] = await run();
installStreams();

for (const [name, run] of Object.entries(messageCases({ Headers, Response }))) {
  test(name, async () => assert.deepEqual(await run(), expected[name]));
}

test('only printable ASCII goes into the head of the one-call handler', () => {
  assert.equal(formatHead(new Headers({ A: ' 1 ', 'content-length': '2' }), false), 'a:1\n');
  assert.equal(formatHead(new Headers(new Headers({ a: 'ü' })), false), undefined);
});
