// One page for each WIT interface. Declarations are shown as written, so this file only finds where each one ends.

import { readdirSync } from 'node:fs';
import path from 'node:path';
import { blocks, code, fence, table } from '../markdown.ts';
import { ROOT, capture, read, type Page } from '../project.ts';

/** The WIT grammar highlights nothing outside an interface. */
const STYLE = 'rust wrap';

interface Declaration {
  docs: string;
  text: string;
}

/** Splits a WIT file, or the body of an interface, into declarations with their doc comments. */
function declarations(wit: string): Declaration[] {
  const found = [];
  let next = { docs: '', text: '' };
  let depth = 0;
  for (const line of wit.split('\n')) {
    const syntax = line.replace(/\/\/.*/, '').trim();
    if (!next.text && line.startsWith('///')) next.docs += `${line.slice(4)}\n`;
    if (!next.text && !syntax) continue;
    next.text += `${line}\n`;
    depth += syntax.split('{').length - syntax.split('}').length;
    if (depth === 0 && /[;}]$/.test(syntax)) {
      found.push(next);
      next = { docs: '', text: '' };
    }
  }
  if (next.text) throw new Error(`this WIT declaration does not end:\n${next.text}`);
  return found;
}

/** Describes the grant and commit point of each `interface.function`. A test of the host compares that table with the linker. */
function grants(): Map<string, string> {
  const names = (cell: string): string[] => [...cell.matchAll(/`(.+?)`/g)].map((match) => match[1]);
  const [rows] = capture(read('wit/table.md'), /^\|---.*\n((?:\|.*\n)+)/m, 'wit/table.md');
  const found = new Map<string, string>();
  let interfaces: string[] = [];
  for (const row of rows.trim().split('\n')) {
    const [, owners, functions, grant, commits] = row.split('|').map((cell) => cell.trim());
    if (owners) interfaces = names(owners);
    for (const owner of interfaces) {
      const text = `**Grant:** ${grant.replace('its name', code(owner))}. **Commit point:** ${commits}.`;
      names(functions).forEach((name) => found.set(`${owner}.${name}`, text));
    }
  }
  return found;
}

function members(owner: string, body: string, needs: Map<string, string>): string {
  const functions = [];
  const types = [];
  const imported = [];
  for (const { docs, text } of declarations(body.replace(/^ {2}/gm, ''))) {
    const [keyword, name] = capture(text, /^(?:(\w+) )?%?([\w-]+)/m, `a member of ${owner}`);
    if (keyword === 'use') {
      const used = capture(text, /\{(.*)\}/s, `an import of ${owner}`)[0].trim().split(/,\s*/);
      // An interface of another package has no page here.
      const foreign = /^use (\S+:\S+)\.\{/m.exec(text)?.[1];
      imported.push(...used.map((type) => (foreign ? `${code(type)} of ${code(foreign)}` : `[${code(type)}](${name}.md#${type})`)));
    } else if (keyword) {
      types.push(blocks(`### ${name}`, docs, fence(STYLE, text)));
    } else {
      functions.push(blocks(`### ${name}`, fence(STYLE, text), docs, needs.get(`${owner}.${name}`)));
    }
  }
  return blocks(
    imported.length > 0 && `Types from other interfaces: ${imported.join(', ')}.`,
    functions.length > 0 && blocks('## Functions', ...functions),
    types.length > 0 && blocks('## Types', ...types),
  );
}

export function hostApi(): Page[] {
  const interfaces = readdirSync(path.join(ROOT, 'wit'))
    .filter((file) => file.endsWith('.wit'))
    .flatMap((file) => declarations(read(`wit/${file}`)))
    .filter(({ text }) => /^interface /m.test(text))
    .map(({ docs, text }) => {
      const [name, body] = capture(text, /interface ([\w-]+) \{(.*)\}/s, 'a WIT interface');
      return { name, docs, body };
    })
    .sort((a, b) => a.name.localeCompare(b.name));
  const summaries = interfaces.map(({ name, docs }) => [`[${code(name)}](${name}.md)`, docs.split(/(?<=\.)\s/)[0]]);
  const needs = grants();
  return [
    { source: 'wit/README.md', markdown: blocks(read('docs/nx-site/pages/host.md'), table(['Interface', 'Purpose'], summaries)) },
    ...interfaces.map(({ name, docs, body }) => ({ source: `wit/${name}.md`, markdown: blocks(`# ${name}`, docs, members(name, body, needs)) })),
  ];
}
