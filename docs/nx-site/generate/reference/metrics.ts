// The metrics, from the HELP and TYPE lines of a running node. A node declares every metric, even one without samples.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { blocks, code, prose, table } from '../markdown.ts';
import { capture, program, type Page } from '../project.ts';

const TIMEOUT_MS = 60_000;

/** Starts an empty node, and returns its response to `/metrics`. */
async function scrape(): Promise<string> {
  const folder = mkdtempSync(path.join(tmpdir(), 'numax-site-'));
  const args = ['serve', '--data', 'data', '--http', '127.0.0.1:0', '--observability-listen', '127.0.0.1:0'];
  const node = spawn(program(), args, { cwd: folder, env: {}, stdio: ['ignore', 'ignore', 'pipe'], timeout: TIMEOUT_MS, killSignal: 'SIGKILL' });
  const exited = once(node, 'exit');
  try {
    let log = '';
    for await (const line of createInterface({ input: node.stderr })) {
      const url = /^metrics on (\S+)/.exec(line)?.[1];
      if (url) return await (await fetch(url)).text();
      log += `${line}\n`;
    }
    throw new Error(`numax serve ended before it served metrics:\n${log}`);
  } finally {
    node.kill('SIGKILL');
    await exited.finally(() => rmSync(folder, { recursive: true }));
  }
}

/** Returns the name, type and description of each metric in Prometheus' text format, sorted by name. */
export function metricRows(text: string): string[][] {
  const [, ...declarations] = text.split(/^# HELP /m);
  if (!declarations.length) throw new Error(`cannot read the metrics: there is no HELP line in:\n${text}`);
  return declarations.sort().map((declaration) => {
    const [name, help, type] = capture(declaration, /^(\w+) (.+)\n# TYPE \1 (\w+)/, 'a metric');
    return [code(name), type, prose(help)];
  });
}

export async function metrics(): Promise<Page> {
  const introduction = 'A node serves these at `/metrics`. [Monitoring](/docs/guides/monitoring.md#metrics) explains their units and labels.';
  return { source: 'docs/reference/metrics.md', markdown: blocks('# Metrics', introduction, table(['Name', 'Type', 'Description'], metricRows(await scrape()))) };
}
