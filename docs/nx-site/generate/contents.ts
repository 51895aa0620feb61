// Which files are pages, their addresses, and their order in the sidebar.

import { existsSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { LATEST, LEGACY, ROOT } from './project.ts';

/** The repository's Markdown files that are meant for readers of the site. */
export function sources(): string[] {
  const list = (folder: string, recursive: boolean = false): string[] =>
    readdirSync(path.join(ROOT, folder), { recursive, encoding: 'utf8' }).map((name) => path.posix.join(folder, name));
  const topics = readdirSync(path.join(ROOT, 'docs'), { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && entry.name !== 'nx-site')
    .flatMap((entry) => list(`docs/${entry.name}`, true));
  const readmes = [...list('.'), ...list('examples'), 'bench/data', 'docs/nx-site'].map((folder) => `${folder}/README.md`);
  const files = new Set([...list('.'), ...list('docs'), ...topics, ...readmes, 'wit/table.md']);
  return [...files].filter((file) => /^\w.*\.md$/.test(file) && existsSync(path.join(ROOT, file))).sort();
}

/** A page's address within its version: `docs/guides/start.md` is `guides/start`. */
export function slug(source: string): string {
  return source
    .replace(`docs/nx-site/pages/${LEGACY}.md`, '')
    .replace(/^docs\//, '')
    .replace(/^wit\//, 'reference/host/')
    .replace(/(\/?README)?\.md$/, '')
    .toLowerCase();
}

/** A slug, a slug with its label, a group, or a prefix that ends in `*` for the pages that are not listed elsewhere. */
type Entry = string | [slug: string, label: string] | { label: string; items: Entry[] };

const CURRENT: Entry[] = [
  { label: 'Start', items: [['', 'Overview'], 'guides/install', 'guides/start', 'guides/three-nodes', 'guides/choosing'] },
  {
    label: 'Write apps',
    items: [
      'guides/database', 'guides/http', 'guides/live', 'guides/offline', 'guides/jobs', 'guides/login', 'guides/testing',
      'guides/turns', 'guides/locks', 'guides/data', 'guides/sql', 'guides/claims', 'guides/expiry', 'guides/blobs', 'guides/documents',
      'guides/events', 'guides/outside',
      { label: 'SDKs', items: [['guides/sdks', 'Overview'], ['sdk-rust', 'Rust'], ['sdk-go', 'Go'], ['sdk-js', 'JavaScript'], ['sdk-python', 'Python']] },
      { label: 'Examples', items: [['examples', 'Overview'], 'examples/*'] },
    ],
  },
  {
    label: 'Run nodes',
    items: [
      'guides/production', 'guides/cluster', 'guides/deploy', 'guides/snapshots', 'guides/recover', 'guides/monitoring',
      'guides/copies', 'guides/secrets', 'guides/policies', 'guides/api', 'guides/finding-a-divergence',
    ],
  },
  { label: 'Upgrade and migrate', items: ['guides/upgrading', 'changelog', 'guides/legacy', 'guides/other-hosts'] },
  { label: 'More guides', items: ['guides/*'] },
  {
    label: 'Reference',
    items: [
      'reference/settings', 'reference/policy', 'reference/metrics', 'reference/alerts',
      { label: 'Command line', items: [['reference/cli', 'Overview'], 'reference/cli/*'] },
      { label: 'Host API', items: [['reference/host', 'Overview'], ['reference/host/table', 'Grants and commit points'], 'reference/host/*'] },
      { label: 'REST API', items: [['reference/rest', 'Overview'], 'reference/rest/*', 'reference/rest/schemas'] },
    ],
  },
  { label: 'Design', items: [['design', 'Overview'], 'design/*'] },
  { label: 'Project', items: ['roadmap', 'rfcs*', 'security', 'contributing', 'architecture', 'guides/releasing', '*'] },
];

export const OUTLINES: Record<string, Entry[]> = {
  [LATEST]: CURRENT,
  [LEGACY]: [['', 'Overview'], 'guides/legacy'],
};

/** The slugs that an outline names. */
export function listed(entries: Entry[]): string[] {
  return entries.flatMap((entry) => {
    if (typeof entry === 'string') return [entry];
    return Array.isArray(entry) ? [entry[0]] : listed(entry.items);
  });
}

/** Returns a version's sidebar in Starlight's format. Each of the slugs appears once. */
export function sidebar(version: string, slugs: string[]): object[] {
  const placed = new Set(listed(OUTLINES[version]));

  function expand(entry: Entry): object[] {
    if (Array.isArray(entry)) return [{ slug: path.posix.join(version, entry[0]), label: entry[1] }];
    if (typeof entry === 'object') {
      const items = entry.items.flatMap(expand);
      return items.length ? [{ label: entry.label, items, collapsed: entry !== CURRENT[0] }] : [];
    }
    const matches = slugs.filter((name) => (entry.endsWith('*') ? name.startsWith(entry.slice(0, -1)) && !placed.has(name) : name === entry));
    matches.forEach((name) => placed.add(name));
    return matches.sort().map((name) => ({ slug: `${version}/${name}` }));
  }

  return OUTLINES[version].flatMap(expand);
}
