// Chooses a package's export for server runtimes, where it has one that can run in a module.
//
// esbuild takes the first condition in the package's own order. React lists `worker` early, and its file for that needs a browser's
// MessageChannel. `workerd` cannot be a plain condition either: many such files import `node:` or `cloudflare:` modules.

import { existsSync, readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { dirname, join } from 'node:path';

/** The conditions of server runtimes, from the most to the least preferred. */
const RUNTIMES = ['edge-light', 'workerd', 'worker'];

/** @typedef {string | null | { [conditionOrIndex: string]: Target }} Target */
/** @typedef {(options: object) => Promise<{ metafile: { outputs: Record<string, { imports: { path: string }[] }> } }>} Build */

/**
 * The nearest package.json at `path` below `folder` or one of its ancestors.
 * @type {(folder: string, path: string) => string | undefined}
 */
export function findManifest(folder, path) {
  const file = join(folder, path, 'package.json');
  if (existsSync(file)) return file;
  return dirname(folder) === folder ? undefined : findManifest(dirname(folder), path);
}

/**
 * The entry of a map of exports or imports for a key, and the text that its `*` stands for.
 * @type {(map: Record<string, Target>, key: string) => { target: Target, star?: string } | undefined}
 */
function lookUp(map, key) {
  if (Object.hasOwn(map, key)) return { target: map[key] };
  const patterns = Object.keys(map).filter((pattern) => pattern.includes('*'));
  patterns.sort((a, b) => b.indexOf('*') - a.indexOf('*') || b.length - a.length);
  for (const pattern of patterns) {
    const [start, end] = pattern.split('*');
    const rest = key.slice(start.length);
    if (key.startsWith(start) && rest.endsWith(end)) return { target: map[pattern], star: rest.slice(0, rest.length - end.length) };
  }
  return undefined;
}

/**
 * The first file of `target` that lies under the condition `runtime`, if one is given, and otherwise only under `general` conditions.
 * @type {(target: Target, general: string[], runtime?: string) => string | undefined}
 */
function fileUnder(target, general, runtime) {
  if (typeof target === 'string') return runtime ? undefined : target;
  for (const [condition, inner] of Object.entries(target ?? {})) {
    let file;
    if (condition === runtime) file = fileUnder(inner, [...general, runtime]);
    else if (Array.isArray(target) || general.includes(condition)) file = fileUnder(inner, general, runtime);
    if (file) return file;
  }
  return undefined;
}

/**
 * The files that a package offers to server runtimes for an import, the preferred one first.
 * @param {{ path: string, resolveDir: string, kind: string }} request
 */
function* candidates({ path, resolveDir, kind }) {
  const isPrivate = path.startsWith('#');
  const name = path.split('/', path.startsWith('@') ? 2 : 1).join('/');
  const manifest = findManifest(resolveDir, isPrivate ? '' : join('node_modules', name));
  if (!manifest) return;
  const text = readFileSync(manifest, 'utf8');
  if (!RUNTIMES.some((runtime) => text.includes(`"${runtime}"`))) return;
  const { exports, imports } = JSON.parse(text.trimStart());
  const hasSubpaths = Object.keys(exports ?? {}).some((key) => key.startsWith('.'));
  const entry = isPrivate ? lookUp(imports ?? {}, path) : lookUp(hasSubpaths ? exports : { '.': exports }, `.${path.slice(name.length)}`);
  if (!entry) return;
  const general = ['default', 'import', ...(kind === 'require-call' ? ['require'] : [])];
  for (const runtime of RUNTIMES) {
    const file = fileUnder(entry.target, general, runtime)?.replaceAll('*', () => entry.star ?? '*');
    if (file?.startsWith('./')) yield { file, folder: dirname(manifest) };
  }
}

/**
 * An esbuild plugin. If it finds no export, esbuild goes on with its own conditions.
 * @param {Build} build esbuild's function of that name
 * @param {object} options those of the module's bundle
 */
export function serverExports(build, options) {
  /** Whether a file, with the others of its package that it imports, needs nothing of Node.js or of another host. @param {string} file */
  async function check(file) {
    const trial = await build({ ...options, entryPoints: [file], packages: 'external' }).catch(() => undefined);
    if (!trial) return false;
    const imports = Object.values(trial.metafile.outputs).flatMap((output) => output.imports);
    return !imports.some(({ path }) => isBuiltin(path) || /^[a-z]+:/.test(path));
  }

  /** @type {Map<string, Promise<boolean>>} */
  const checked = new Map();

  /** @param {string} file */
  function canRun(file) {
    if (!checked.has(file)) checked.set(file, check(file));
    return checked.get(file);
  }

  return {
    name: 'server exports',
    /** @param {any} bundler */
    setup(bundler) {
      bundler.onResolve({ filter: /^[^./][^:]*$/, namespace: 'file' }, async (/** @type {any} */ request) => {
        for (const { file, folder } of candidates(request)) {
          if (await canRun(join(folder, file))) return bundler.resolve(file, { kind: request.kind, resolveDir: folder });
        }
        return undefined;
      });
    },
  };
}
