import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { sidebar, slug, sources } from '../generate/contents.ts';
import { deadLinks } from '../generate/links.ts';
import { convert, prose } from '../generate/markdown.ts';
import { LATEST, numax, read } from '../generate/project.ts';
import { MOVED, redirects } from '../generate/redirects.ts';
import { alertRules } from '../generate/reference/alerts.ts';
import { commandLine } from '../generate/reference/cli.ts';
import { hostApi } from '../generate/reference/host.ts';
import { metricRows, metrics } from '../generate/reference/metrics.ts';
import { settingRows, settings } from '../generate/reference/settings.ts';

function folderWith(t, files) {
  const folder = mkdtempSync(`${tmpdir()}/numax-site-`);
  t.after(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(`${folder}/${name}`, text);
  return folder;
}

test('missing files, missing headings and links outside the base are dead', (t) => {
  const folder = folderWith(t, {
    'index.html': '<a href="a.html#here"></a><a href="a.html#gone"></a><img src="gone.png"><a href="/a.html"></a>',
    'a.html': '<h2 id="here"></h2><a href="/docs/"></a><a href="https://other.example/"></a>',
  });
  assert.deepEqual(deadLinks(folder, new URL('https://site.example/docs/')), [
    '/docs/: no such heading: a.html#gone',
    '/docs/: no such file: gone.png',
    '/docs/: no such file: /a.html',
  ]);
});

test('links are rewritten except in code, and a page needs a title', () => {
  const page = convert({ source: 'a.md', markdown: '# `T`\n\n[![a](b)](c) `[d](e)`' }, (url) => `/${url}`);
  assert.deepEqual([page.title, page.body], ['T', '[![a](/b)](/c) `[d](e)`\n']);
  assert.throws(() => convert({ source: 'a.md', markdown: 'text' }, String), /a\.md has no title/);
});

test('help text stays text', () => {
  assert.equal(prose('<DIR> *a* `<b>` --flag, https://HOST:1.'), '\\<DIR\\> \\*a\\* `<b>` `--flag`, `https://HOST:1`.');
});

test('a page that the outline does not name appears once in the sidebar', () => {
  const slugs = ['guides/new', 'design/new', 'other'];
  const text = JSON.stringify(sidebar(LATEST, slugs));
  for (const name of slugs) assert.equal(text.split(`"${LATEST}/${name}"`).length, 2, name);
});

test('the address of a removed page redirects to a page, in the current version and in latest', () => {
  const targets = redirects(sources().map(slug));
  for (const [from, to] of Object.entries(MOVED)) {
    assert.deepEqual([targets.get(`${LATEST}/${from}`), targets.get(`latest/${from}`)], Array(2).fill(`${LATEST}/${to}`));
  }
  assert.equal(targets.get('latest'), LATEST);
});

test('a redirect can neither hide a page nor lead to a missing one', () => {
  const slugs = Object.values(MOVED);
  assert.throws(() => redirects([...slugs, 'guides/top']), /guides\/top is a page/);
  assert.throws(() => redirects(slugs.filter((name) => name !== 'guides/monitoring')), /guides\/monitoring, which is not a page/);
});

test('the metrics page has each metric that the alerts, Grafana and the guide use', async () => {
  const { markdown } = await metrics();
  const users = [alertRules().markdown, read('docs/dashboards/numax.json'), read('docs/guides/monitoring.md')].join('\n');
  const names = users.match(/\bnumax_\w+[a-z]\b/g).map((name) => name.replace(/_(bucket|sum|count)$/, ''));
  assert.deepEqual(names.filter((name) => !markdown.includes(`| \`${name}\` |`)), []);
  assert.deepEqual(metricRows('# HELP b B.\n# TYPE b gauge\nb 1\n# HELP a <A>\n# TYPE a counter\n'), [['`a`', 'counter', '\\<A\\>'], ['`b`', 'gauge', 'B.']]);
  for (const text of ['not found', '# HELP a A.\na 1\n']) assert.throws(() => metricRows(text), /cannot read/);
});

test('each flag that the shell completes is documented', () => {
  // The help hides flags that remain only for older scripts.
  const text = commandLine().map((page) => page.markdown).join('\n') + read('docs/guides/legacy.md');
  const flags = new Set(numax(['completions', 'fish']).match(/(?<= -l )[\w-]+(?=.* -d ')/g));
  assert.ok(flags.size > 100);
  assert.deepEqual([...flags].filter((flag) => !text.includes(`--${flag}`)), []);
});

test('each WIT function has a heading', () => {
  const pages = hostApi();
  for (const name of ['maps', 'lists', 'docs', 'crypto']) {
    const { markdown } = pages.find((page) => page.source === `wit/${name}.md`);
    const functions = read(`wit/${name}.wit`).match(/[\w-]+(?=: func)/g);
    assert.deepEqual(markdown.split('## Types')[0].match(/(?<=^### ).+/gm), functions);
    assert.equal(markdown.match(/\*\*Grant:/g).length, functions.length);
  }
});

test('a type of another package is named without a link', () => {
  const { markdown } = hostApi().find((page) => page.source === 'wit/request-handler.md');
  assert.match(markdown, /: `response-outparam` of `wasi:http\/types@[\d.]+`\./);
});

test('the settings page has every variable and module key, and tells defaults from placeholders', (t) => {
  const { markdown } = settings();
  const folder = folderWith(t, { 'bad.toml': '[[module]]\nzzzzzzzzzzzz = 1' });
  const hasAll = (names) => assert.deepEqual(names.filter((name) => !markdown.includes(`\`${name}\``)), []);
  numax(['config', 'init'], folder);
  hasAll(readFileSync(`${folder}/numax.toml`, 'utf8').match(/(?<=, )NX_\w+/g));
  const keys = read('docs/nx-site/pages/settings.md').match(/(?<=^\| `)\w+/gm);
  assert.throws(() => numax(['config', 'validate', '--config', 'bad.toml'], folder), ({ stderr }) => {
    assert.deepEqual(new Set(keys), new Set(/known here: (.+)/.exec(stderr)[1].split(', ')));
    return true;
  });
  assert.match(markdown, /NX_DURABILITY.*Default: `"fsync"`/);
  assert.match(markdown, /NX_LISTEN.*Format: `"ADDR"`/);
  assert.throws(() => settingRows('# another format\n', ''), /cannot read a setting/);
});
