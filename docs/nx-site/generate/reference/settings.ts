// The settings, from `numax config init` and `numax config show`.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { blocks, code, prose, table } from '../markdown.ts';
import { capture, numax, read, type Page } from '../project.ts';

/** Returns the text of each `[section]` by its name. */
function sections(toml: string): Map<string, string> {
  return new Map([...toml.matchAll(/^\[([\w.]+)\]\n((?:[^[\n].*\n)+)/gm)].map(([, name, body]) => [name, body]));
}

/** Converts one section of the template, which has two lines for each setting. `effective` has the settings with a default. */
export function settingRows(template: string, effective: string): string[][] {
  return (template.match(/.+\n(.+\n)?/g) ?? []).map((lines) => {
    const [help, flag, variable, live, name, value] = capture(lines, /^# (.+) \[(--[\w-]+), (\w+)(; .+)?\]\n# (\w+) = (.+)/, 'a setting');
    const hasDefault = new RegExp(`^${name} += `, 'm').test(effective);
    const description = `${prose(help)}.${live ? ' Changes without a restart.' : ''}<br>${hasDefault ? 'Default' : 'Format'}: ${code(value)}`;
    return [`**${code(name)}**<br>${code(flag)}<br>${code(variable)}`, description];
  });
}

export function settings(): Page {
  const folder = mkdtempSync(path.join(tmpdir(), 'numax-site-'));
  try {
    numax(['config', 'init'], folder);
    const template = sections(readFileSync(path.join(folder, 'numax.toml'), 'utf8'));
    const effective = sections(numax(['config', 'show', '--effective'], folder));
    const tables = [...template].map(([name, body]) =>
      blocks(`## \\[${name}]`, table(['Key, flag and variable', 'Description'], settingRows(body, effective.get(name) ?? ''))));
    return { source: 'docs/reference/settings.md', markdown: blocks(read('docs/nx-site/pages/settings.md'), ...tables) };
  } finally {
    rmSync(folder, { recursive: true });
  }
}
