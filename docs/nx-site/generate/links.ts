// Finds dead links in a built site. Links to other sites are not requested.

import { readFileSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { Parser } from 'htmlparser2';

interface Contents {
  ids: Set<string>;
  links: Set<string>;
}

function scan(html: string): Contents {
  const contents: Contents = { ids: new Set(), links: new Set() };
  const parser = new Parser({
    onopentag(_name: string, { id, href, src, rel }: Record<string, string | undefined>): void {
      const link = href ?? src;
      if (id) contents.ids.add(id);
      // The canonical address of the 404 page does not exist.
      if (link && rel !== 'canonical') contents.links.add(link);
    },
  });
  parser.end(html);
  return contents;
}

/** Describes each link to a missing file or fragment. `home` is the URL of the folder, with a trailing slash. */
export function deadLinks(folder: string, home: URL): string[] {
  const files = new Map<string, Contents>();
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const file = path.join(entry.parentPath, entry.name);
    const url = new URL(path.relative(folder, file).replace(/index\.html$/, ''), home);
    files.set(url.pathname, scan(file.endsWith('.html') ? readFileSync(file, 'utf8') : ''));
  }
  const problems = [];
  for (const [page, { links }] of files) {
    for (const link of links) {
      const url = new URL(link, new URL(page, home));
      if (url.origin !== home.origin) continue;
      const target = files.get(url.pathname);
      if (!target) problems.push(`${page}: no such file: ${link}`);
      else if (url.hash && !target.ids.has(decodeURIComponent(url.hash.slice(1)))) problems.push(`${page}: no such heading: ${link}`);
    }
  }
  return problems;
}
