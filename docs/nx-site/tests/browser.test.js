// Uses the built site in the Chromium on PATH, or in the browser named by the variable CHROMIUM.

import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { preview } from 'astro';
import { chromium } from 'playwright-core';
import { slug, sources } from '../generate/contents.ts';
import { BASE, LATEST, SITE } from '../generate/project.ts';

test('the sitemap lists every Markdown page', () => {
  const sitemap = readFileSync('dist/sitemap-0.xml', 'utf8');
  const location = (source) => `<loc>${SITE.origin}${`${BASE}/${LATEST}/${slug(source)}/`.replace('//', '/')}</loc>`;
  assert.deepEqual(sources().filter((source) => !sitemap.includes(location(source))), []);
});

test('in a browser', async (t) => {
  const server = await preview({ server: { host: '127.0.0.1', port: 0 }, logLevel: 'error' });
  t.after(() => server.stop());
  const executablePath = process.env.CHROMIUM ?? execSync('command -v chromium').toString().trim();
  const browser = await chromium.launch({ executablePath, args: ['--disable-gpu'] });
  t.after(() => browser.close());

  const home = `http://127.0.0.1:${server.server.address().port}${BASE}/`;
  const page = await browser.newPage({ baseURL: home });
  page.setDefaultTimeout(120_000);
  const problems = [];
  page.on('pageerror', (error) => problems.push(error.message));
  page.on('response', (response) => response.status() >= 400 && problems.push(`${response.status()}: ${response.url()}`));
  await page.route((url) => !url.href.startsWith(home), (route) => {
    problems.push(`outside the site: ${route.request().url()}`);
    return route.abort();
  });

  for (const [query, result] of [['snapshot', 'guides/snapshots'], ['NX_OP_LOG_BUDGET', 'reference/settings']]) {
    await t.test(`the search finds ${query}`, async () => {
      await page.goto(home);
      await page.getByRole('button', { name: 'Search' }).click();
      await page.locator('dialog input').fill(query);
      await page.locator(`dialog a[href$="/${LATEST}/${result}/"]`).first().click();
      await page.waitForURL(`${LATEST}/${result}/`);
      assert.ok((await page.locator('main').innerText()).includes(query));
    });
  }

  await t.test('latest keeps the page and the heading', async () => {
    await page.goto('latest/guides/start/#deploy', { waitUntil: 'commit' });
    await page.waitForURL(`${LATEST}/guides/start/#deploy`);
    assert.equal(await page.locator('h1').innerText(), 'Getting started');
  });

  await t.test('the address of a removed page leads to its content', async () => {
    for (const version of [LATEST, 'latest']) {
      await page.goto(`${version}/guides/erase/#what-remains`, { waitUntil: 'commit' });
      await page.waitForURL(`${LATEST}/guides/recover/#what-remains`);
    }
  });

  await t.test('the version menu switches the page and the sidebar', async () => {
    for (const [version, other] of [['v0.1', LATEST], [LATEST, 'v0.1']]) {
      await page.locator('header').getByLabel('Select version').selectOption(`${BASE}/${version}/`);
      await page.waitForURL(`${version}/`);
      assert.ok(await page.locator(`nav.sidebar a[href*="/${version}/"]`).count());
      assert.equal(await page.locator(`nav.sidebar a[href*="/${other}/"]`).count(), 0);
    }
  });

  await t.test('pages fit a phone', async () => {
    await page.setViewportSize({ width: 375, height: 700 });
    for (const url of [home, `${LATEST}/reference/settings/`, `${LATEST}/guides/three-nodes/`]) {
      await page.goto(url);
      assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), url);
    }
  });

  assert.deepEqual(problems, []);
});
