// The guest's HMAC, beside that of Node.js.

import assert from 'node:assert/strict';
import { createHmac, randomBytes } from 'node:crypto';
import test from 'node:test';
import { constantTimeEqual, hmac } from '../src/crypto/hmac.js';

test('keys that are shorter and longer than a block', async () => {
  for (const hash of ['SHA-1', 'SHA-256', 'SHA-384', 'SHA-512']) {
    for (const length of [1, 63, 64, 65, 127, 128, 129, 1000]) {
      const key = randomBytes(length);
      const data = randomBytes(length - 1);
      assert.deepEqual(Buffer.from(await hmac(hash, key, data)), createHmac(hash, key).update(data).digest(), `${hash}, ${length} bytes`);
    }
  }
});

test('a signature must have the same length and bytes', () => {
  const signatures = [[1, 2, 0], [0, 2, 0], [1, 2, 1], [1, 2], [1, 2, 0, 0], []];
  const accepted = signatures.filter((bytes) => constantTimeEqual(Uint8Array.of(1, 2, 0), Uint8Array.from(bytes)));
  assert.deepEqual(accepted, [[1, 2, 0]]);
});
