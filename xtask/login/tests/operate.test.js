// The template `login` with magic links and deletion, on a real node. The commands come from the guides, as they are printed.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { NUMAX, Process, freePort, home, numax, withLogs } from '../../browser/tests/nodes.js';
import { eventually } from '../../browser/tests/wait.js';
import { SECRET } from './policy.js';

const project = join(home, 'notes');
const DATA = ['--data', 'data'];
const VARIABLES = ['--env', `BETTER_AUTH_SECRET=${SECRET}`];
let origin, node, component;

/** Runs the guide's shell block that contains `text`, and returns its output. */
async function follow(guide, text, edit = (script) => script) {
  const page = readFileSync(new URL(`../../../docs/guides/${guide}.md`, import.meta.url), 'utf8');
  const script = Array.from(page.matchAll(/```sh\n(.*?)```/gs), (match) => match[1]).find((block) => block.includes(text));
  const env = { ...process.env, PATH: `${join(home, 'bin')}:${process.env.PATH}` };
  return (await promisify(execFile)('sh', ['-ec', edit(script)], { cwd: home, env })).stdout;
}

const checks = () => follow('login', '--checks');
const failedChecks = () => checks().then(() => assert.fail('the checks passed'), (error) => error.stdout + error.stderr);

const cookieOf = (response) => response.headers.getSetCookie().map((line) => line.split(';')[0]).join('; ');
const post = (path, body, cookie = '') =>
  fetch(`${origin}/api/auth${path}`, { method: 'POST', headers: { origin, cookie, 'content-type': 'application/json' }, body: JSON.stringify(body) });
const userOf = async (cookie) => (await (await fetch(`${origin}/api/auth/get-session`, { headers: { cookie } })).json())?.user;
const addNote = async (cookie) => assert.equal((await fetch(`${origin}/api/notes/1`, { method: 'PUT', headers: { cookie }, body: 'Buy tea' })).status, 204);

/** The cookie that a link gives, if it signs a user in. */
async function open(link) {
  const cookie = cookieOf(await fetch(link, { redirect: 'manual' }));
  return cookie.includes('session_token') ? cookie : undefined;
}

async function linkFor(email) {
  const from = node.log.length;
  assert.equal((await post('/sign-in/magic-link', { email })).status, 200);
  return eventually(() => /link (http\S+) end/.exec(node.log.slice(from))[1]);
}

/** A time after all earlier writes, and before all later ones. */
async function now() {
  await sleep(5);
  const time = new Date().toISOString();
  await sleep(5);
  return time;
}

before(withLogs(async () => {
  mkdirSync(join(home, 'bin'));
  symlinkSync(NUMAX, join(home, 'bin/numax'));
  await numax('new', 'notes', '--lang', 'ts', '--template', 'login');
  const source = join(project, 'src/auth.ts');
  const more = `user: { deleteUser: { enabled: true } },
    plugins: [username(), magicLink({ sendMagicLink: async ({ url }) => console.log('link', url, 'end') })],`;
  writeFileSync(source, `import { magicLink, username } from 'better-auth/plugins';\n${readFileSync(source, 'utf8').replace('plugins: [],', more)}`);
  // The component's own policy has the tables from before the plugins. The project's policy then gets the current ones.
  component = (await numax('build', project)).split('\n').at(-1);
  await promisify(execFile)('npm', ['run', 'tables'], { cwd: project });
  origin = `http://127.0.0.1:${await freePort()}`;
  node = await new Process(['serve', ...DATA, '--http', new URL(origin).host]).start();
  await eventually(() => numax('modules', ...DATA));
}));

test('the check of a deployment fails with stale tables', withLogs(async () => {
  const deploy = (...more) => numax('deploy', component, ...DATA, ...VARIABLES, '--check', '/api/auth/ok', ...more);
  await assert.rejects(deploy(), /\/api\/auth\/ok.*500/s);
  await deploy('--policy', join(project, 'policy.toml'));
  await assert.rejects(deploy(), /\/api\/auth\/ok.*500/s);
  assert.equal((await fetch(`${origin}/api/auth/ok`)).status, 200);
}));

test('the checks pass for a user without a password, and a deletion removes the notes', withLogs(async () => {
  const cookie = await open(await linkFor('ada@example.com'));
  const { id } = await userOf(cookie);
  await addNote(cookie);
  assert.match(await numax('keys', 'sql:notes:', ...DATA), new RegExp(id));
  await checks();
  await linkFor('ada@example.com');
  await post('/request-password-reset', { email: 'ada@example.com' });
  assert.equal((await post('/delete-user', {}, cookie)).status, 200);
  assert.doesNotMatch(await numax('keys', 'sql:notes:', ...DATA), new RegExp(id));
  await checks();
  const left = (await follow('recover', 'auth_verification', (script) => script.replace('USER_ID', id))).match(/auth:verification:\w+/g);
  assert.equal(left.length, 2);
  for (const key of left) await numax('remove', key, ...DATA);
  assert.doesNotMatch(await numax('export', 'auth:', ...DATA), new RegExp(`${id}|ada@`));
}));

test('an undo revives no session and no used link, and ends no other', withLogs(async () => {
  const ended = await open(await linkFor('bob@example.com'));
  const kept = await open(await linkFor('bob@example.com'));
  const used = await linkFor('bob@example.com');
  const unused = await linkFor('bob@example.com');
  const from = await now();
  assert.ok(await open(used));
  await post('/sign-out', {}, ended);
  await numax('undo', '--from', from, '--prefix', 'auth:', '--yes', ...DATA);
  assert.deepEqual([await userOf(ended), await open(used)], [undefined, undefined]);
  assert.ok(await userOf(kept));
  assert.ok(await open(unused));
  await checks();
}));

test('after an import, the procedure leaves an address one user', withLogs(async () => {
  const person = { name: 'Eve', email: 'eve@example.com', password: 'the old password' };
  const cookie = cookieOf(await post('/sign-up/email', person));
  const { id } = await userOf(cookie);
  await addNote(cookie);
  writeFileSync(join(home, 'old.jsonl'), `${await numax('export', 'auth:', ...DATA)}\n${await numax('export', 'sql:notes:', ...DATA)}\n`);
  await post('/delete-user', {}, cookie);
  const again = { ...person, password: 'the new password' };
  assert.equal((await post('/sign-up/email', again)).status, 200);
  await numax('import', 'old.jsonl', ...DATA);
  assert.equal(await userOf(cookie), undefined);
  assert.match(await failedChecks(), new RegExp(`shared_address.*${id}`, 's'));
  await follow('login', 'auth:user:ID', (script) => script.replace('ID', id));
  const [, account] = new RegExp(`account_without_user.*?(\\w{32})\\W+${id}.*note_without_user.*${id}`, 's').exec(await failedChecks());
  for (const key of [`auth:account:${account}`, `sql:notes:notes:["${id}","1"]`]) await numax('remove', key, ...DATA);
  await checks();
  assert.deepEqual([(await post('/sign-in/email', person)).status, (await post('/sign-in/email', again)).status], [401, 200]);
}));

test('a restore revives no session and no used link', withLogs(async () => {
  const cookie = await open(await linkFor('dan@example.com'));
  const link = await linkFor('dan@example.com');
  await numax('snapshot', 'create', ...DATA);
  assert.ok(await open(link));
  await post('/sign-out', {}, cookie);
  await node.kill();
  await numax('snapshot', 'restore', 'latest', ...DATA);
  await node.start();
  await eventually(async () => assert.equal((await fetch(`${origin}/api/auth/ok`)).status, 200));
  assert.deepEqual([await userOf(cookie), await open(link)], [undefined, undefined]);
  await checks();
}));
