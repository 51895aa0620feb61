// What the SDK refuses before a live call reaches the node.

import assert from 'node:assert/strict';
import test from 'node:test';
import { live } from '@numax/sdk';

test('a topic with a wildcard is not listened to as a pattern', () => {
  for (const topic of ['inbox.*', 'inbox.>', '*.ada']) {
    assert.throws(() => live.listen(topic), { code: 'invalid', message: /listenPattern/ });
  }
});
