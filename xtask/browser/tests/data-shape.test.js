// Follows "Change your data's shape" in docs/guides/data.md on three nodes, with the guide's own code.

import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Cluster, home, numax, withLogs } from './nodes.js';
import { eventually } from './wait.js';

const guide = readFileSync(new URL('../../../docs/guides/data.md', import.meta.url), 'utf8');
const section = guide.split('\n## ').find((text) => text.startsWith("Change your data's shape"));
const blocks = Array.from(section.matchAll(/^```\w+\n(.*?)^```/gms), ([, code]) => code);
assert.equal(blocks.length, 6);
const [first, writeBoth, backfill, backfillPolicy, readNew, writeNew] = blocks;
const [readOld, writeOld] = first.split('\n\n');

/** More than two runs of the job. */
const USERS = 450;
const ROUTES = `
export default {
  fetch(request) {
    const [, action, id, name] = new URL(request.url).pathname.split('/');
    const user = map('user:' + id);
    if (action === 'fill') for (let n = 0; n < ${USERS}; n++) writeName(map('user:' + n), 'first');
    if (action === 'write') writeName(user, name);
    if (action === 'delete') user.clear();
    if (action === 'backfill') startBackfill();
    return Response.json(action === 'read' ? (readName(user) ?? null) : null);
  },
};`;

const cluster = new Cluster();
const [A, B, C] = [0, 1, 2];
const DATA = ['a', 'b', 'c'];

async function build(version, code, policy = '') {
  const project = join(home, `v${version}`, 'users');
  mkdirSync(project, { recursive: true });
  writeFileSync(join(project, 'main.js'), ["import { map, queue, sql } from '@numax/sdk';", ...code, ROUTES].join('\n'));
  writeFileSync(join(project, 'policy.toml'), `version = 1\n[capabilities]\nnetwork.serve = true\nmaps = ["user:*"]\n${policy}`);
  return (await numax('build', project)).split('\n').at(-1);
}

const deploy = (component, ...nodes) => Promise.all(nodes.map((node) => numax('deploy', component, '--data', DATA[node])));

async function post(node, path) {
  const response = await fetch(cluster.urls[node] + path, { method: 'POST' });
  assert.equal(response.status, 200, path);
  return response.json();
}

const allRead = (names) => eventually(async () => {
  for (const node of [A, B, C]) for (const [id, name] of Object.entries(names)) assert.equal(await post(node, `/read/${id}`), name, id);
});

/** The ids that the guide's check returns on a node. A failed check exits with 1. */
async function notCopied(node = A) {
  const output = await numax('sql', 'users', '--checks', '--json', '--data', DATA[node]).catch((error) => error.stdout);
  return JSON.parse(output).checks[0].result.rows.map(([id]) => id).sort();
}

async function runBackfill() {
  await post(A, '/backfill');
  await eventually(async () => assert.deepEqual(await notCopied(), []));
  await eventually(async () => {
    const [{ waiting, running, failed }] = JSON.parse(await numax('jobs', '--json', '--data', 'a')).queues;
    assert.deepEqual([waiting, running, failed], [0, 0, 0]);
  });
}

test('a field is renamed while an old version and other nodes keep writing', withLogs(async () => {
  const v1 = await build(1, [readOld, writeOld]);
  const v2 = await build(2, [readOld, writeBoth, backfill], backfillPolicy);
  const v3 = await build(3, [readNew, writeBoth]);
  const v4 = await build(4, [readNew, writeNew]);
  await cluster.serve();
  await deploy(v1, A, B, C);
  await post(A, '/fill');
  await allRead({ 0: 'first' });

  await cluster.partitioned(async () => {
    await deploy(v2, A, B);
    // The backfill sees none of these writes, and its copies are later.
    await post(B, '/write/1/edited');
    await post(B, '/delete/2');
    await post(C, '/write/3/before');
    await runBackfill();
    await post(C, '/write/4/after');
    await post(C, '/write/new/created');
  });
  const names = { 0: 'first', 1: 'edited', 2: null, 3: 'before', 4: 'after', new: 'created', [USERS - 1]: 'first' };
  await allRead(names);
  assert.deepEqual(await notCopied(), ['1', '2', '3', '4', 'new']);

  await deploy(v2, C);
  await runBackfill();
  await eventually(() => numax('compare', '--data', 'a'));
  for (const node of [A, B, C]) await eventually(async () => assert.deepEqual(await notCopied(node), []));

  // Each version reads what the one before it writes, and the reverse.
  for (const [version, component] of [[3, v3], [4, v4]]) {
    await deploy(component, A, B);
    await post(A, `/write/5/new${version}`);
    await post(C, `/write/6/old${version}`);
    await allRead({ ...names, 5: `new${version}`, 6: `old${version}` });
    await deploy(component, C);
  }
}));
