// `numax top` in tmux, on three nodes with a planted divergence.

import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { numax, withLogs } from './nodes.js';
import { READ_TOKEN, startShops } from './shops.js';
import { Top } from './terminal.js';
import { eventually } from './wait.js';

let nodes, api;

before(withLogs(async () => {
  nodes = await startShops();
  api = nodes[2].api;
}));

test('all six views show the cluster, and one key explains the divergence', withLogs(async (t) => {
  const top = await Top.open(t, ['--data', 'a']);
  await top.shows('3 nodes', /shop-1 \(this\) +● alive.*in sync/, /shop-2 +● alive +[\d.]+ m?s .*in sync/, /s ─+ shop-3/);

  await top.press('2');
  await top.shows(/demo:visits +counters +\d+ +\d+ s +shop-\d/, 'shop:stock maps {apples=402', /total \d+ +by shop-3/);
  await top.press('/', 'shop: family=maps', 'Enter');
  assert.doesNotMatch(await top.shows('field pears 17'), /demo:visits/);

  await top.press('3');
  await top.shows(/↑ shop-1 +counters +demo:visits/, /↓ shop-3/);
  await top.press('/', 'peer=shop-2', 'Enter');
  assert.doesNotMatch(await top.shows('/peer=shop-2 ─', /↓ shop-2/), /[↑↓] shop-[13]/);

  await top.press('5');
  await top.shows(/[1-9][\d.]* from peers +││ p50 .* p95 .* p99/, '0% of responses are 5xx', '█');

  await top.press('6');
  await top.shows(/visits.rust +● running/, /calls .*counters \d+/, /━.* of /);

  await top.press('4');
  await top.shows('1 value differs', 'maps shop:stock, field apples', 'shop-1 402', 'shop-2 402', 'shop-3 398', 'with 2 peers');
  const compared = await numax('compare', '--data', 'a', '--json').catch((error) => error);
  assert.equal(compared.code, 1);
  const [finding] = JSON.parse(compared.stdout).findings;
  await top.shows(finding.explanation, finding.next, 'with 2 peers');
  assert.ok((await numax('modules', '--data', 'a')).split('\n').every((line) => line.length <= 80));
}));

test('a read token works remotely without colour, and changes nothing', withLogs(async (t) => {
  const refused = await Top.open(t, ['--node', `http://${api}`], ['NX_API_TOKEN=not-the-token-of-this-node']);
  await refused.shows('the token is not valid', 'exit 1');

  const top = await Top.open(t, ['--node', `http://${api}`, '--token-file', 'read.token'], ['NO_COLOR=1']);
  await top.press('c');
  await top.shows('shop-3 ✖ 1 value differs', 'with 2 peers');
  assert.doesNotMatch(await top.tmux('capture-pane', '-p', '-e'), /\[(3[0-8]|9\d)[;m]/);
  await top.press('6');
  await top.shows('● running');
  await top.press('s', 'y');
  await top.shows('Failed: this token is read-only', '● running');
}));

test('the API streams filtered operations, beside a client that never reads', withLogs(async () => {
  const open = (query) => fetch(`http://${api}/api/v1/operations/stream${query}`, { headers: { authorization: `Bearer ${READ_TOKEN}` } });
  const idle = await open('');
  let text = '';
  for await (const chunk of (await open('?peer=shop-1&family=counters')).body.pipeThrough(new TextDecoderStream())) {
    if ((text += chunk).includes('\n\n')) break;
  }
  const { author, key, remote } = JSON.parse(text.match(/data: (.*)/)[1]);
  assert.deepEqual([author, key, remote], ['shop-1', 'demo:visits', true]);
  await idle.body.cancel();
}));

test('it survives escapes, a tiny terminal and a restart of its node, and restores the terminal', withLogs(async (t) => {
  await numax('set', 'evil\\x1b[2J', '\x1b]0;title\x07<script>', '--data', 'a');
  const top = await Top.open(t, ['--data', 'a']);
  await top.press('2', '/', 'evil', 'Enter');
  await top.shows('evil\\x1b[2J', '\\x1b]0;title\\x07<script>');

  await top.tmux('resize-window', '-x', '20', '-y', '5');
  await top.shows('Too small');
  await top.tmux('resize-window', '-x', '120', '-y', '40');
  await top.shows(/╰─{118}╯/);

  await nodes[0].kill();
  await top.shows('no response for', 'Reconnecting', '<script>');
  await nodes[0].start();
  await top.press('6');
  await top.shows('● running');
  await top.press('s', 'y');
  await top.shows('◐ stopped');

  await top.press('q');
  await top.shows('exit 0', / icanon/, / echo /);
  await eventually(async () => assert.equal(await top.tmux('display', '-p', '#{alternate_on} #{cursor_flag}'), '0 1\n'));
}));
