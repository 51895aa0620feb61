// The template `login`, which is examples/login: in Chromium, on three nodes behind round robin.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { promisify } from 'node:util';
import { Cluster, home, numax, withLogs } from '../../browser/tests/nodes.js';
import { clickTwice, openPages, openTab, status } from '../../browser/tests/pages.js';
import { allShow, eventually } from '../../browser/tests/wait.js';
import { SECRET } from './policy.js';
import { mailService, openIdProvider, roundRobin } from './servers.js';

const project = join(home, 'notes');
const cluster = new Cluster();
const usedNodes = new Set();
let origin, provider, mail;

before(withLogs(async () => {
  origin = await roundRobin(cluster.urls, usedNodes);
  provider = await openIdProvider({ client_id: 'notes', client_secret: 'only for tests', redirect_uris: [`${origin}/api/auth/callback/oidc`] });
  mail = await mailService();
  await numax('new', 'notes', '--lang', 'ts', '--template', 'login');
  const policy = join(project, 'policy.toml');
  writeFileSync(policy, readFileSync(policy, 'utf8').replace('outbound = []', `outbound = ["${provider.issuer}", "${mail.url}"]`));
  const variables = {
    BETTER_AUTH_SECRET: SECRET, BETTER_AUTH_URL: origin, MAIL_URL: mail.url, MAIL_TOKEN: 'only for tests', MAIL_FROM: 'notes@example.com',
    OIDC_ISSUER: provider.issuer, OIDC_CLIENT_ID: 'notes', OIDC_CLIENT_SECRET: 'only for tests',
  };
  const flags = [
    ...Object.entries(variables).map(([name, value]) => `--env=${name}=${value}`),
    ...['a', 'b', 'c'].map((name) => `--voter=${name}`),
    '--http-trusted-proxies=127.0.0.1',
  ];
  await cluster.start(project, (name) => ['--node-name', name, ...flags]);
}));

const button = (page, name) => page.getByRole('button', { name, exact: true });
const notes = (page) => page.locator('#notes span').allTextContents();
const saved = (page) => page.locator('#notes li:not(.waiting) span').allTextContents();
const signedInAs = async (page) => ((await page.isVisible('#user')) ? page.textContent('#user') : undefined);
const sessionOf = (page, url) => page.request.get(`${url}/api/auth/get-session`).then((response) => response.json());
const linkIn = (to, subject) => eventually(() => mail.messages().find((each) => each.to === to && each.subject === subject).text.match(/http\S+/)[0]);

/** A slow machine can cause a 503, or a node that lags behind, so this submits the form until `expected` appears. */
const submit = (page, name, email, password, expected) => eventually(async () => {
  await page.fill('#signed-out [name=email]', email);
  await page.fill('#signed-out [name=password]', password);
  await button(page, name).click();
  const outcome = await eventually(async () => (await signedInAs(page)) || (await status(page)) || assert.fail('no response yet'));
  assert.match(outcome, expected);
});

async function addNote(page, text) {
  await page.fill('#add input', text);
  await button(page, 'Add').click();
  await eventually(async () => assert.equal(await page.inputValue('#add input'), ''));
}

/** Waits until every node has what each of the others has now. */
const converged = () => eventually(async () => {
  const query = 'SELECT id FROM auth_session WHERE inserted IS NOT NULL UNION SELECT id FROM auth_verification ORDER BY id';
  const rows = await Promise.all(['a', 'b', 'c'].map(async (data) => JSON.parse(await numax('sql', 'notes', '--data', data, '--json', query)).rows));
  assert.ok(rows[0]);
  assert.deepEqual(rows.slice(1), [rows[0], rows[0]]);
});

test('a user signs up, confirms the address, and is signed out everywhere', withLogs(async (t) => {
  const [laptop, phone, stranger] = await openPages(t, [origin, origin, origin]);
  const [email, password] = ['ada@example.com', 'correct horse'];
  await submit(laptop, 'Sign up', email, password, /^ada@/);
  await submit(stranger, 'Sign up', email, 'another password', /already exists/);
  await submit(stranger, 'Sign in', email, 'another password', /Invalid email or password/);
  await submit(stranger, 'Sign up', 'eve@example.com', password, /^eve@/);
  await laptop.goto(await linkIn(email, 'Confirm your address'));
  await eventually(async () => assert.equal((await sessionOf(laptop, origin)).user.emailVerified, true));

  await submit(phone, 'Sign in', email, password, /^ada@/);
  await addNote(laptop, '<b>Buy tea</b>');
  await addNote(stranger, 'Not for Ada');
  await allShow([laptop, phone], notes, ['<b>Buy tea</b>']);
  await allShow([stranger], notes, ['Not for Ada']);
  if (process.env.SCREENSHOTS) await phone.screenshot({ path: join(process.env.SCREENSHOTS, 'signed-in.png') });

  await converged();
  const cookies = await phone.context().cookies();
  await button(laptop, 'Sign out everywhere').click();
  // The phone sends no request, so only the end of its feed can tell it.
  await allShow([laptop, phone], status, 'You are signed out.');
  await allShow([laptop, phone], notes, []);
  if (process.env.SCREENSHOTS) await phone.screenshot({ path: join(process.env.SCREENSHOTS, 'signed-out.png') });
  const headers = { cookie: cookies.map(({ name, value }) => `${name}=${value}`).join('; ') };
  await converged();
  for (const url of cluster.urls) assert.equal((await fetch(`${url}/api/notes`, { headers })).status, 401);
  assert.equal(await signedInAs(stranger), 'eve@example.com');
  assert.equal(usedNodes.size, 3);
}));

test("a page never shows or saves one account's note under another", withLogs(async (t) => {
  const [page] = await openPages(t, [origin]);
  const password = 'correct horse';
  await submit(page, 'Sign up', 'fay@example.com', password, /^fay@/);
  await page.fill('#add input', 'A draft of Fay');
  await button(page, 'Sign out').click();
  await submit(page, 'Sign up', 'gil@example.com', password, /^gil@/);
  assert.equal(await page.inputValue('#add input'), '');
  await addNote(page, 'A note of Gil');
  await allShow([page], saved, ['A note of Gil']);

  /** Replaces the page's cookie, as a sign-in in another tab does. */
  async function signInElsewhere(email) {
    await eventually(async () => assert.ok((await page.request.post(`${origin}/api/auth/sign-in/email`, { headers: { origin }, data: { email, password } })).ok()));
    await converged();
  }
  const gil = (await eventually(async () => (await sessionOf(page, origin)).user)).id;
  await signInElsewhere('fay@example.com');
  assert.equal((await page.request.get(`${origin}/api/notes?numax-user=${gil}`)).status(), 401);
  await page.fill('#add input', 'A secret of Gil');
  await button(page, 'Add').click();
  await allShow([page], status, 'The account has changed in another tab. Your last changes will be saved when you sign in again.');
  await allShow([page], signedInAs, 'fay@example.com');
  assert.equal(await page.inputValue('#add input'), '');
  await addNote(page, 'A note of Fay');
  await allShow([page], saved, ['A note of Fay']);

  await signInElsewhere('gil@example.com');
  await button(page, 'Sign out everywhere').click();
  await allShow([page], signedInAs, 'gil@example.com');
  await allShow([page], saved, ['A note of Gil', 'A secret of Gil']);

  // A sign-in in another tab changes this one too.
  const tab = await openTab(page);
  await button(tab, 'Sign out').click();
  await allShow([tab, page], status, 'You are signed out.');
  await submit(page, 'Sign in', 'fay@example.com', password, /^fay@/);
  await submit(tab, 'Sign in', 'gil@example.com', password, /^gil@/);
  await allShow([page], status, 'The account has changed in another tab.');
  await allShow([page, tab], notes, ['A note of Gil', 'A secret of Gil']);
}));

test('a double click has one effect, seven tabs work, and failures get plain messages', withLogs(async (t) => {
  const [page] = await openPages(t, [origin]);
  const [email, password] = ['hal@example.com', 'correct horse'];
  for (const name of ['Sign up', 'Sign in', 'Forgot password']) await submit(page, name, 'x@y', password, /^Enter a whole e-mail address/);
  await page.context().setOffline(true);
  await submit(page, 'Sign up', email, password, /^The server did not respond\. Check your connection/);
  await page.context().setOffline(false);

  const posted = [];
  page.on('request', (request) => request.method() === 'POST' && posted.push(new URL(request.url()).pathname));
  await clickTwice(button(page, 'Sign up'));
  await allShow([page], signedInAs, email);
  assert.deepEqual([posted, await status(page)], [['/api/auth/sign-up/email'], '']);

  const tabs = [page];
  while (tabs.length < 7) tabs.push(await openTab(page));
  await tabs[6].fill('#add input', 'once');
  await clickTwice(button(tabs[6], 'Add'));
  await addNote(tabs[6], 'then');
  await allShow(tabs, saved, ['once', 'then']);
  for (const tab of tabs.slice(1)) await tab.close();

  await page.context().setOffline(true);
  await addNote(page, 'offline');
  await allShow([page], (each) => each.textContent('#connection'), 'The server is not available. Your changes wait in this browser.');
  assert.deepEqual([await notes(page), await saved(page)], [['once', 'then', 'offline'], ['once', 'then']]);
  await page.context().setOffline(false);
  await clickTwice(button(page, 'Remove').first());
  await allShow([page], saved, ['then', 'offline']);
}));

test('a user signs in through the provider, and is signed out everywhere', withLogs(async (t) => {
  const [laptop, phone] = await openPages(t, [origin, origin]);
  provider.isDown = true;
  await button(laptop, 'Use single sign-on').click();
  await allShow([laptop], status, /not found/i);
  await submit(laptop, 'Sign up', 'bob@example.com', 'correct horse', /^bob@/);
  await button(laptop, 'Sign out').click();
  provider.isDown = false;

  for (const page of [laptop, phone]) {
    await button(page, 'Use single sign-on').click();
    await page.fill('[name=login]', 'grace');
    await converged();
    await button(page, 'Continue').click();
    await allShow([page], signedInAs, 'grace@example.org');
  }
  await addNote(phone, 'Find the moth');
  await allShow([laptop, phone], notes, ['Find the moth']);
  await converged();
  await button(phone, 'Sign out everywhere').click();
  await allShow([laptop, phone], status, 'You are signed out.');
  for (const url of cluster.urls) await eventually(async () => assert.equal(await sessionOf(laptop, url), null));
}));

test('a reset link works in the page, and once across nodes', withLogs(async (t) => {
  const [page] = await openPages(t, [origin]);
  const tokenFor = async (email) => {
    await submit(page, 'Sign up', email, 'forgotten password', /@example/);
    await button(page, 'Sign out').click();
    await converged();
    await submit(page, 'Forgot password', email, '', /gets a link/);
    const link = await linkIn(email, 'Reset your password');
    await converged();
    return link;
  };
  const older = await tokenFor('carol@example.com');
  await submit(page, 'Forgot password', 'carol@example.com', '', /gets a link/);
  const links = () => mail.messages().filter(({ to, subject }) => to === 'carol@example.com' && subject === 'Reset your password');
  const newer = await eventually(() => links().find(({ text }) => !text.includes(older)).text.match(/http\S+/)[0]);
  await converged();
  const tab = await openTab(page);
  await tab.goto(older);
  await page.goto(newer);
  await page.fill('[name=newPassword]', 'a new password');
  let resets = 0;
  page.on('request', (request) => request.url().endsWith('/reset-password') && resets++);
  // Two separate clicks, the second while the first request runs.
  await button(page, 'Set password').evaluate((element) => [element.click(), element.click()]);
  await allShow([page], status, 'Your password is changed.');
  assert.equal(resets, 1);
  await converged();
  await tab.fill('[name=newPassword]', 'by the older link');
  await button(tab, 'Set password').click();
  await allShow([tab], status, /^This link has expired or has been used/);
  await submit(page, 'Sign in', 'carol@example.com', 'a new password', /^carol@/);
  await button(page, 'Sign out').click();

  const token = new URL(await tokenFor('dan@example.com')).pathname.split('/').at(-1);
  const statuses = await Promise.all(cluster.urls.map((url) => eventually(async () => {
    const init = { method: 'POST', headers: { origin, 'content-type': 'application/json' }, body: JSON.stringify({ token, newPassword: url }) };
    const response = await fetch(`${url}/api/auth/reset-password`, init);
    assert.notEqual(response.status, 503);
    return response.status;
  })));
  assert.deepEqual(statuses.sort(), [200, 400, 400]);
}));

test("the project's own tests pass, and `npm run tables` adds the tables of a plugin", async () => {
  // Without this variable, the inner test runner would report to this one, and always exit with 0.
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
  const npm = async (...args) => (await promisify(execFile)('npm', args, { cwd: project, env })).stdout;
  assert.match(await npm('test'), /pass 4/);
  const source = join(project, 'src/auth.ts');
  const plugin = "import { organization } from 'better-auth/plugins';\n";
  writeFileSync(source, plugin + readFileSync(source, 'utf8').replace('plugins: [],', 'plugins: [organization()],'));
  await npm('run', 'tables');
  assert.match(readFileSync(join(project, 'policy.toml'), 'utf8'), /\[checks\].*\[tables.auth_member\]/s);
  await numax('policy', 'validate', join(project, 'policy.toml'));
});
