// Libraries from npm and PyPI on real nodes.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { appendFileSync, cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { NUMAX, Process, freePort, home, numax, withLogs } from '../../browser/tests/nodes.js';
import { COMPLETION, mailLines, objects, startMocks } from './mocks.js';

const { certificate, plain, secure, smtp } = await startMocks(home);

const POLICY = `
[capabilities]
network = { serve = true, outbound = ["${plain}", "${secure}"], tcp = ["${smtp}"] }
random = true
time = true

[quotas]
cpu_ms_per_run = 30000
`;

const nodes = {};
const urls = {};

/** Builds an app of this folder and runs it. Returns its URL. */
async function start(app) {
  cpSync(new URL(app, import.meta.url), join(home, app), { recursive: true });
  writeFileSync(join(home, app, 'policy.toml'), POLICY);
  const component = await numax('build', app, '--precompile');
  const address = `127.0.0.1:${await freePort()}`;
  nodes[app] = await new Process([`SSL_CERT_FILE=${certificate}`, NUMAX, 'run', component, '--data', `${app}-data`, '--http', address], 'env').start();
  return `http://${address}`;
}

/** The body of the response to a case. An app starts at its first case. */
async function ask(app, name, mock = plain) {
  const url = await (urls[app] ??= start(app));
  const response = await fetch(`${url}/${name}?${new URLSearchParams({ mock })}`);
  assert.equal(response.status, 200, `${app} ${name} ${mock}`);
  return response.text();
}

test('React renders to a string and to a stream', withLogs(async () => {
  assert.equal(await ask('js', 'string'), '<h1>Teeküche &lt;b&gt;</h1>');
  assert.equal(await ask('js', 'markup'), '<h1>tea</h1>');
  assert.match(await ask('js', 'stream'), /^<main>.*waiting.*<h1>ready<\/h1>/s);
  assert.equal(await ask('js', 'long'), `<ul>${'<li>grün</li>'.repeat(2000)}</ul>`);
  assert.equal(await ask('js', 'prerender'), '<main><!--$--><h1>ready</h1><!--/$--></main>');
}));

test('React Email renders HTML with Tailwind, and plain text', withLogs(async () => {
  assert.match(await ask('js', 'mail'), /^<!DOCTYPE html.*href="https:\/\/shop.test\/confirm".*font-weight:700/s);
  assert.equal(await ask('js', 'mail-text'), 'Confirm https://shop.test/confirm');
  assert.doesNotMatch(nodes.js.log, /before a timer fired/);
}));

test('Stripe creates a customer', withLogs(async () => {
  for (const mock of [plain, secure]) {
    assert.equal(await ask('python', 'stripe', mock), 'Kim');
    assert.equal(await ask('python', 'stripe-async', mock), 'Ada');
  }
}));

test('boto3 stores, reads and deletes objects', withLogs(async () => {
  for (const mock of [plain, secure]) {
    objects.clear();
    assert.equal(await ask('python', 's3', mock), 'sencha 300000');
    assert.deepEqual([...objects.keys()], ['/shelf/small%20jar', '/shelf/large']);
  }
}));

test('smtplib sends mail without TLS', withLogs(async () => {
  assert.equal(await ask('python', 'mail', smtp), 'sent');
  assert.match(mailLines.join('\n'), /^ehlo \[127.0.0.1\].*@localhost>.*The tea is ready/is);
}));

test('a request waits for a slow server', withLogs(async () => {
  const cases = [['js', 'no-signal'], ['js', 'slow-body'], ['js', 'sdk-signal'], ['python', 'no-timeout'], ['python', 'slow-body']];
  const [answer, ...bodies] = await Promise.all([ask('js', 'openai'), ...cases.map(([app, name]) => ask(app, name))]);
  assert.equal(answer, 'oolong');
  assert.deepEqual(bodies, cases.map(() => COMPLETION));
}));

// The tests of the ORMs and of the login run `npm test` in the other two templates.
test('`npm test` of a TypeScript template checks its types', async () => {
  // With NODE_TEST_CONTEXT, the project's tests would not run.
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined, NUMAX };
  const npm = async (project, ...args) => (await promisify(execFile)('npm', args, { cwd: join(home, project), env })).stdout;
  for (const kind of ['http', 'reactive', 'command']) {
    await numax('new', kind, '--lang', 'ts', '--template', kind);
    await npm(kind, 'install', '--no-audit', '--no-fund');
    assert.match(await npm(kind, 'test'), /pass 1/);
  }
  appendFileSync(join(home, 'http/main.ts'), "export const price: number = 'three';\n");
  await assert.rejects(npm('http', 'test'), { stdout: /main.ts.*TS2322/ });
});
