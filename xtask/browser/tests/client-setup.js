// Three nodes that run client-app, and tabs that use the browser client against them.

import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { chromium } from 'playwright-core';
import { Cluster, home } from './nodes.js';
import { TIMEOUT, eventually } from './wait.js';

const KILL_EVERY_MS = 3000;
const GUIDE = readFileSync(new URL('../../../docs/guides/offline.md', import.meta.url), 'utf8');

/** The guide's code block whose first line names this file. */
export const guideFile = (name) => GUIDE.split(/^```.*\n/m).find((block, index) => index % 2 && block.split('\n')[0].includes(name));

export async function startCluster() {
  const project = join(home, 'client-app');
  cpSync(new URL('client-app', import.meta.url), project, { recursive: true });
  mkdirSync(join(project, 'public'));
  writeFileSync(join(project, 'guide.js'), guideFile('main.js'));
  writeFileSync(join(project, 'public/index.html'), guideFile('index.html'));
  writeFileSync(join(project, 'schema.sql'), guideFile('schema.sql'), { flag: 'a' });
  const cluster = await new Cluster().start(project, (name) => ['--node-name', name, '--voter', 'a', '--voter', 'b', '--voter', 'c']);
  // Voters start only once all of them have met.
  for (const url of cluster.urls) await sql(url, ["INSERT INTO log (owner, text) VALUES ('', '')"]);
  return cluster;
}

/** Runs statements in one request, and returns the rows of the last. It retries, so they must be repeatable. */
export function sql(url, ...statements) {
  return eventually(async () => {
    const init = { method: 'POST', headers: { cookie: 'user=test' }, body: JSON.stringify(statements) };
    const response = await fetch(`${url}/sql?numax-user=test`, init);
    const text = await response.text();
    assert.equal(response.status, 200, text);
    return JSON.parse(text);
  });
}

let kills = 0;

/** Kills and restarts one node after the other until the test ends. The first one dies at once. */
export function keepKilling(t, cluster) {
  const stop = new AbortController();
  const killing = (async () => {
    while (!stop.signal.aborted) {
      const node = cluster.nodes[kills++ % cluster.nodes.length];
      await node.kill();
      await node.start();
      await sleep(KILL_EVERY_MS, undefined, stop).catch(() => {});
    }
  })();
  t.after(() => {
    stop.abort();
    return killing;
  });
}

export function launchBrowser() {
  const executablePath = process.env.CHROMIUM ?? execSync('command -v chromium').toString().trim();
  return chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic'] });
}

/** One browser profile. Its tabs share cookies and storage. */
export async function openProfile(t, browser, url) {
  const context = await browser.newContext({ baseURL: url });
  context.setDefaultTimeout(TIMEOUT);
  const errors = [];
  context.on('weberror', (error) => errors.push(error.error()));
  t.after(async () => {
    await context.close();
    assert.deepEqual(errors, []);
  });
  return {
    context,
    signIn: (user) => context.addCookies([{ name: 'user', value: user, url }]),
    openTab: async (user, options) => load(await context.newPage(), user, options),
  };
}

/** Loads a page with the globals `client`, `notes`, `add`, and `seen`, which has the ids of every snapshot with rows. */
export async function load(page, user, options = {}) {
  await page.goto('/blank');
  await page.evaluate(async (options) => {
    const { connect } = await import('/client.js');
    const client = await connect({ name: 'notes', ...options });
    const notes = client.live('/notes');
    const seen = [];
    notes.subscribe(({ loaded, rows }) => loaded && seen.push(rows.map((row) => row.id)));
    const add = (id, text = id) => client.send('PUT', '/notes', { id, text }, [notes.put({ id, text })]);
    Object.assign(window, { client, notes, seen, add });
  }, { user, ...options });
  return page;
}
