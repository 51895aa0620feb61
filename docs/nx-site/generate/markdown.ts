// Writes Markdown for the reference pages, and converts the repository's Markdown for Starlight.

import { toString } from 'mdast-util-to-string';
import { remark } from 'remark';
import remarkGfm from 'remark-gfm';
import { visit } from 'unist-util-visit';
import type { Page } from './project.ts';

/** Joins blocks, and leaves out the empty ones. */
export function blocks(...parts: (string | false | undefined)[]): string {
  return parts.filter(Boolean).join('\n\n');
}

export function code(text: string): string {
  return `\`${text}\``;
}

export function fence(language: string, text: string): string {
  return `\`\`\`${language}\n${text.trimEnd()}\n\`\`\``;
}

/** Escapes plain text in which only backticks are markup. Flags and URLs become code, since such URLs are examples. */
export function prose(text: string = ''): string {
  const special = /(`[^`]+`)|(\w+:\/\/(?:\S*[\w*/])?|(?<![\w-])--[a-z][\w-]*)|[\\*_<>[\]~&#]/g;
  return text.replace(special, (sign, quoted, literal) => quoted ?? (literal ? code(literal) : `\\${sign}`));
}

/** A table without rows is empty. */
export function table(header: string[], rows: string[][]): string {
  const cell = (text: string): string => text.replaceAll('|', '\\|').replace(/\s+/g, ' ');
  const lines = [header, header.map(() => '---'), ...rows].map((row) => `| ${row.map(cell).join(' | ')} |`);
  return rows.length ? lines.join('\n') : '';
}

interface SyntaxNode {
  type: string;
  url?: string;
  lang?: string;
  value?: string;
}

const processor = remark().use(remarkGfm, { tablePipeAlign: false });

/** Separates the title from the body, and passes the target of each link and image through `resolve`. */
export function convert(page: Page, resolve: (url: string) => string): { title: string; description: string; body: string } {
  const tree = processor.parse(page.markdown);
  const heading = tree.children.shift();
  if (heading?.depth !== 1) throw new Error(`${page.source} has no title: start it with a line "# Title"`);
  visit(tree, (node: SyntaxNode) => {
    if (node.url) node.url = resolve(node.url);
    // Starlight aligns a diff only if every line has the column for + and -, including the comment that names the file.
    if (node.lang === 'diff') node.value = node.value?.replace(/^#/, ' #');
  });
  const introduction = tree.children.find((node: SyntaxNode) => node.type === 'paragraph');
  return {
    title: toString(heading),
    description: toString(introduction ?? heading).replace(/\s+/g, ' '),
    body: processor.stringify(tree),
  };
}
