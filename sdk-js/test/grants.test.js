// A test node enforces the grants of its policy inside handlers.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { after } from 'node:test';
import { claims, env, every, expiring, id, map, maps, publish } from '@numax/sdk';
import { node } from '@numax/sdk/test';

const dir = mkdtempSync(join(tmpdir(), 'numax-policy-'));
const policy = join(dir, 'policy.toml');
after(() => rmSync(dir, { recursive: true }));
writeFileSync(policy, `[capabilities]
maps = { read = ["note:*"], write = ["note:own", "log:*"] }
expiring = { write = ["rate:*"] }
claims = { write = ["name:*"] }
messaging.publish = ["orders.*"]
network.outbound = ["https://*.example.com"]
env = ["SHOP_*"]`);

async function handle(run) {
  const shop = node({ run }, { policy, env: { SHOP_A: '1', OTHER: '2' } });
  await shop.turn(() => ['job:1', 'note:1'].forEach((key) => map(key).set('a', '1')));
  return shop.run();
}

test('a missing grant names its policy line', async (t) => {
  t.mock.method(globalThis, 'fetch', async () => new Response('hello'));
  for (const [f, line] of [
    [() => map('job:1').size(), 'maps = { read = ["job:1"] }'],
    [() => map('note:1').remove('absent'), 'maps = { write = ["note:1"] }'],
    [() => expiring('rate:a').increment(1, { window: 1000 }), 'expiring = { read = ["rate:a"] }'],
    [() => claims.owner('name:a'), 'claims = { read = ["name:a"] }'],
    [() => publish('orders.a.b', ''), 'messaging.publish = ["orders.a.b"]'],
    [() => fetch('https://example.org/a'), 'network.outbound = ["https://example.org"]'],
    [() => id(), 'time = true'],
  ]) {
    await assert.rejects(handle(f), (error) => error.message.includes(line));
  }
  assert.equal(await handle(async () => (await fetch('https://api.example.com')).status), 200);
});

test('granted calls work', async () => {
  await handle(() => [map('log:1').set('a', '1'), map('log:1').remove('a'), publish('orders.a', '')]);
  assert.equal(await handle(() => claims.claim('name:a', 'ada')), true);
  assert.deepEqual(await handle(() => [...maps('').keys()]), ['note:1']);
  assert.deepEqual(await handle(() => [env.SHOP_A, env.OTHER]), ['1', undefined]);
});

test('an assignment to a variable fails, and leaves it readable', async () => {
  await assert.rejects(handle(() => (env.SHOP_A = '2')), /env.SHOP_A is read-only/);
  assert.equal(await handle(() => env.SHOP_A), '1');
});

test('a timer needs time', async () => {
  every(1000, () => {});
  await assert.rejects(handle(() => {}), /time = true/);
});
