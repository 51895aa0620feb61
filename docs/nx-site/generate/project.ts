// The locations and versions of the site. npm runs every script in docs/nx-site.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';

export const ROOT = path.resolve('../..');

/** Reads a file of the repository. */
export function read(file: string): string {
  return readFileSync(path.join(ROOT, file), 'utf8');
}

/** Returns the groups of the first match. Throws if there is none, so that a changed input cannot leave a gap in a page. */
export function capture(text: string, pattern: RegExp, what: string): string[] {
  const match = pattern.exec(text);
  if (!match) throw new Error(`cannot read ${what}: expected ${pattern} in:\n${text}`);
  return match.slice(1);
}

export const [REPOSITORY] = capture(read('Cargo.toml'), /^repository = "(.+)"/m, 'Cargo.toml');
export const LATEST = `v${capture(read('Cargo.toml'), /^version = "(\d+\.\d+)/m, 'Cargo.toml')[0]}`;
export const LEGACY = 'v0.1';

const githubPages = REPOSITORY.replace(/github\.com\/([^/]+)/, '$1.github.io');
export const SITE = new URL(process.env.NUMAX_SITE_URL ?? githubPages);
/** The path of the site on its host, without a trailing slash. */
export const BASE = SITE.pathname.replace(/\/$/, '');

export function program(): string {
  if (!process.env.NUMAX) throw new Error('NUMAX must name the program; `cargo xtask docs` sets it');
  return process.env.NUMAX;
}

/** Runs the program without the caller's `NX_` variables, and returns its standard output. */
export function numax(args: string[], cwd: string = ROOT): string {
  return execFileSync(program(), args, { cwd, env: {}, encoding: 'utf8', stdio: 'pipe' });
}

export interface Page {
  /** The path in the repository. A generated page has a path at which there is no file. */
  source: string;
  /** Starts with the title as a level 1 heading. */
  markdown: string;
}
