// Writes Starlight's input to src/content and public, from the repository's Markdown and the program.

import { cpSync, existsSync, mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { OUTLINES, listed, sidebar, slug, sources } from './contents.ts';
import { convert } from './markdown.ts';
import { BASE, LATEST, LEGACY, REPOSITORY, ROOT, read, type Page } from './project.ts';
import { redirects } from './redirects.ts';
import { alertRules } from './reference/alerts.ts';
import { commandLine } from './reference/cli.ts';
import { hostApi } from './reference/host.ts';
import { metrics } from './reference/metrics.ts';
import { policyKeys } from './reference/policy.ts';
import { restApi } from './reference/rest.ts';
import { settings } from './reference/settings.ts';

const load = (source: string): Page => ({ source, markdown: read(source) });
const current = [...sources().map(load), ...commandLine(), ...hostApi(), ...restApi(), settings(), policyKeys(), await metrics(), alertRules()];
const legacyGuides = current.filter((page) => page.source !== 'README.md' && listed(OUTLINES[LEGACY]).includes(slug(page.source)));
const versions: Record<string, Page[]> = {
  [LATEST]: current,
  [LEGACY]: [load(`docs/nx-site/pages/${LEGACY}.md`), ...legacyGuides],
};

function write(file: string, text: string): void {
  mkdirSync(path.dirname(file), { recursive: true });
  writeFileSync(file, text);
}

function address(version: string, page: Page): string {
  return `${BASE}/${path.posix.join(version, slug(page.source))}/`;
}

/** Turns a link between files into a link to a page, a download or the repository. As on GitHub, `/` is the repository's root. */
function resolve(url: string, from: Page, version: string): string {
  if (/^([a-z]+:|#)/.test(url)) return url;
  const { pathname, hash } = new URL(url, `file:///${from.source}`);
  const file = decodeURIComponent(pathname.slice(1));
  for (const candidate of [version, LATEST]) {
    const page = versions[candidate].find(({ source }) => source === file || source === path.posix.join(file, 'README.md'));
    if (page) return address(candidate, page) + hash;
  }
  const stat = statSync(path.join(ROOT, file), { throwIfNoEntry: false });
  if (!stat) {
    console.error(`${from.source}: dead link to ${url}; there is no file ${file}`);
    process.exitCode = 1;
    return url;
  }
  if (stat.isFile() && /^docs\/(?!nx-site)|\.(png|jpg|gif|svg|webp)$/.test(file)) {
    cpSync(path.join(ROOT, file), `public/files/${file}`);
    return `${BASE}/files${pathname}`;
  }
  return `${REPOSITORY}/${stat.isFile() ? 'blob' : 'tree'}/main${pathname}${hash}`;
}

function writePage(version: string, page: Page): void {
  const { title, description, body } = convert(page, (url) => resolve(url, page, version));
  const frontmatter = {
    title,
    description,
    slug: path.posix.join(version, slug(page.source)),
    editUrl: existsSync(path.join(ROOT, page.source)) && `${REPOSITORY}/edit/main/${page.source}`,
    // A page that is part of both versions appears once in search results.
    pagefind: version === LATEST,
    banner: version === LATEST ? undefined : { content: `This page is for users of ${version}. The latest version is <a href="${BASE}/${LATEST}/">${LATEST}</a>.` },
  };
  write(`src/content/docs/${frontmatter.slug}/index.md`, `---\n${JSON.stringify(frontmatter)}\n---\n\n${body}`);
}

/** Astro's own redirect pages drop the fragment. */
function writeRedirect(from: string, to: string): void {
  const target = encodeURI(`${BASE}/${to}/`);
  write(`public/${from}/index.html`, `<!doctype html>
<html lang="en"><meta charset="utf-8"><title>numax</title><meta name="robots" content="noindex">
<script>location.replace("${target}" + location.hash)</script>
<noscript><meta http-equiv="refresh" content="0; url=${target}"></noscript>
<a href="${target}">Continue to ${LATEST}</a></html>
`);
}

for (const folder of ['src/content', 'public']) rmSync(folder, { recursive: true, force: true });
for (const [version, pages] of Object.entries(versions)) pages.forEach((page) => writePage(version, page));
for (const [from, to] of redirects(current.map((page) => slug(page.source)))) writeRedirect(from, to);
write('public/favicon.svg', read('host/operate/dashboard/assets/icon.svg'));
const sidebars = Object.entries(versions).map(([label, pages]) => ({ label, items: sidebar(label, pages.map((page) => slug(page.source))) }));
write('src/content/sidebar.json', JSON.stringify(sidebars));
