// Runs the samples of docs/guides/login.md as they are printed, and Python's `verify_jwt` on a real node.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { SignJWT, UnsecuredJWT, exportJWK, generateKeyPair } from 'jose';
import { Process, freePort, home, numax, withLogs } from '../../browser/tests/nodes.js';
import { SECRET } from './policy.js';
import { serve } from './servers.js';

const read = (path) => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');
const guide = read('docs/guides/login.md');

/** The code block whose first line is a comment with this name. */
const sample = (name) => new RegExp(`\`\`\`\\w+\\n((?://|#|--) ${name}\\n.*?)\`\`\``, 's').exec(guide)[1];
const packageWith = (dependencies) => JSON.stringify({ type: 'module', dependencies: { '@numax/sdk': 'file:.numax/sdk', ...dependencies } });
const run = async (cwd, program, ...args) => (await promisify(execFile)(program, args, { cwd })).stdout;

function write(name, files) {
  mkdirSync(join(home, name), { recursive: true });
  for (const [file, text] of Object.entries(files)) writeFileSync(join(home, name, file), text);
  return join(home, name);
}

async function start(t, project, variables) {
  const component = (await numax('build', project)).split('\n').at(-1);
  const address = `127.0.0.1:${await freePort()}`;
  const flags = Object.entries(variables(`http://${address}`)).map(([name, value]) => `--env=${name}=${value}`);
  const node = await new Process(['run', component, '--data', `${project}-data`, '--http', address, ...flags]).start();
  t.after(() => node.kill());
  return `http://${address}`;
}

test('Better Auth in an app', withLogs(async (t) => {
  const files = Object.fromEntries(['main.js', 'tables.js', 'policy.toml', 'schema.sql'].map((file) => [file, sample(`better-auth/${file}`)]));
  const project = write('own', { ...files, 'package.json': packageWith({ 'better-auth': '~1.7.30', hono: '^4' }) });
  await numax('build', project);
  appendFileSync(join(project, 'policy.toml'), await run(project, 'node', 'tables.js'));
  const origin = await start(t, project, (url) => ({ BETTER_AUTH_SECRET: SECRET, BETTER_AUTH_URL: url }));
  const post = (path, body, cookie = '') =>
    fetch(`${origin}/api/auth${path}`, { method: 'POST', headers: { origin, cookie, 'content-type': 'application/json' }, body: JSON.stringify(body) });

  assert.equal((await fetch(`${origin}/me`)).status, 401);
  const signedUp = await post('/sign-up/email', { name: 'Ada', username: 'ada', email: 'ada@example.com', password: 'correct horse' });
  const cookie = signedUp.headers.getSetCookie()[0].split(';')[0];
  assert.equal(await (await fetch(`${origin}/me`, { headers: { cookie } })).text(), 'ada@example.com');
  assert.match(await numax('sql', 'own', '--data', `${project}-data`, /```sql\n(SELECT .*)\n/.exec(guide)[1]), /ada@example.com/);
  const stream = await fetch(`${origin}/notes`, { headers: { cookie } });
  await post('/sign-out', {}, cookie);
  assert.match(await stream.text(), /"closed":4401/);
}));

const LANGUAGES = {
  js: () => write('js', { 'main.js': sample('tokens/main.js'), 'package.json': packageWith({ jose: '^6' }) }),
  python: () => write('python', { 'app.py': sample('tokens/app.py') }),
  async go() {
    await numax('new', 'go', '--lang', 'go');
    const project = write('go', { 'main.go': sample('tokens/main.go') });
    await run(project, 'go', 'get', 'github.com/coreos/go-oidc/v3/oidc@v3.22.0');
    return project;
  },
};

for (const [language, create] of Object.entries(LANGUAGES)) {
  test(`a token check in ${language}, with cached keys`, withLogs(async (t) => {
    const [published, privateKeys] = [[], {}];
    async function addKey(kid, alg) {
      const { publicKey, privateKey } = await generateKeyPair(alg);
      privateKeys[kid] = privateKey;
      published.push({ kid, ...(await exportJWK(publicKey)) });
    }
    let fetches = 0;
    let beforeResponse = async () => {};
    const issuer = await serve(async (_, response) => {
      fetches++;
      await beforeResponse();
      response.end(JSON.stringify({ keys: published }));
    });
    const project = await create();
    writeFileSync(join(project, 'policy.toml'), sample('tokens/policy.toml').replace('https://id.example.com', issuer));
    const origin = await start(t, project, () => ({ OIDC_ISSUER: issuer, OIDC_JWKS_URI: `${issuer}/keys`, OIDC_AUDIENCE: 'shop' }));

    const claims = { iss: issuer, aud: 'shop', sub: 'ada', exp: 4_000_000_000 };
    const sign = (alg, more, kid = alg) => new SignJWT({ ...claims, ...more }).setProtectedHeader({ alg, kid }).sign(privateKeys[kid] ?? privateKeys[alg]);
    async function userOf(token) {
      const response = await fetch(origin, { headers: { authorization: `Bearer ${await token}` } });
      return response.ok ? (await response.json()).user : response.status;
    }
    for (const alg of ['RS256', 'ES256', 'EdDSA']) await addKey(alg, alg);
    for (const wrong of [{ exp: 1 }, { nbf: claims.exp - 1 }, { aud: 'blog' }, { iss: 'other' }]) assert.equal(await userOf(sign('RS256', wrong)), 401);
    for (const wrong of ['', 'a.b.c', new UnsecuredJWT(claims).encode()]) assert.equal(await userOf(wrong), 401);
    for (const alg of ['RS256', 'ES256', 'EdDSA']) assert.equal(await userOf(sign(alg)), 'ada');
    assert.equal(fetches, 1);

    const began = Date.now();
    await addKey('next', 'ES256');
    // The provider responds to the first fetch only after a second token with the new key has got its response.
    let second;
    beforeResponse = async () => {
      beforeResponse = async () => {};
      second = await userOf(sign('ES256', {}, 'next'));
    };
    assert.deepEqual([await userOf(sign('ES256', {}, 'next')), second], ['ada', 'ada']);
    for (const kid of ['a', 'b', 'c', 'd']) assert.equal(await userOf(sign('ES256', {}, kid)), 401);
    assert.ok(fetches <= 3 + (Date.now() - began) / 60_000, `${fetches} fetches`);
  }));
}

test('verify_jwt on a real node agrees with the test node, and needs the clock', withLogs(async (t) => {
  const { keys, cases } = JSON.parse(read('sdk-python/tests/tokens.json'));
  const app = `from numax import verify_jwt

def http(request):
    body = request.json()
    return verify_jwt(body["token"], body, issuer="https://id.example.com", audience="shop")["sub"]
`;
  const policy = 'version = 1\n[capabilities]\nnetwork.serve = true\nrandom = true\n';
  const verify = async (origin, token, keys) => (await fetch(origin, { method: 'POST', body: JSON.stringify({ token, keys }) })).text();
  const origin = await start(t, write('cases', { 'app.py': app, 'policy.toml': `${policy}time = true\n` }), () => ({}));
  for (const { name, token, expected } of cases) assert.equal((await verify(origin, token, keys)).replace('invalid token: ', '').trim(), expected, name);
  assert.match(await verify(origin, cases[0].token, [{ kty: 'RSA', n: 'AQAB', e: 'AQAB' }]), /internal error/);
  assert.match(await verify(origin, `${'W1tb'.repeat(15_000)}.e30.AA`, keys), /malformed/);
  const withoutClock = await start(t, write('no-clock', { 'app.py': app, 'policy.toml': policy }), () => ({}));
  assert.match(await verify(withoutClock, cases[0].token, keys), /denied/);
}));
