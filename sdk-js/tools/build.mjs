// What `numax build` runs for a JavaScript module: makes one file of the module, the SDK and what they import, and runs its
// top level in the engine. Each line of its input asks for one build, in JSON:
//
//   entry, sdk     the module's first file, and the sources of the SDK
//   engine, wit    the folder where the engine is kept, and the world that it is made for
//   work           where the results go: `memory`, the engine's memory, and `report.json`: what the module imports and
//                  exports, and its source files
//
// It answers each with a line of JSON: `built`, and `said`, the messages for people. A space before that line says that the top
// level starts, and with it the time limit: deriving the tables of many locales can take longer.

import { existsSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { SourceMap, builtinModules } from 'node:module';
import { basename, dirname, join, parse, resolve } from 'node:path';
import { stdin, stdout } from 'node:process';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';
import { parse as parseScript } from 'acorn';
import { build, formatMessages } from 'esbuild';
import { engine, run } from './engine.mjs';
import { findManifest, serverExports } from './exports.mjs';
import { rollBackInRouters } from './routers.mjs';
import { unicodePolyfills } from './unicode/polyfills.mjs';

/**
 * What the engine offers that needs the host: the interface, and the names that a module reaches it by. A module that uses
 * none of the names does not import it: less to grant. Whoever touches `globalThis` or `self` itself may reach everything.
 */
const FEATURES = {
  'wasi:http/outgoing-handler': ['fetch'],
  'wasi:random/random': ['Math.random', 'crypto'],
  'wasi:clocks/monotonic-clock': ['Date', 'performance', 'setTimeout', 'setInterval', 'AbortSignal.timeout'],
};
/** The files of the SDK that provide some of those names. */
const INSTALLERS = { 'wasi:http/outgoing-handler': 'web/install-fetch', 'wasi:clocks/monotonic-clock': 'web/install-timers' };
const EVERYTHING = ['globalThis', 'self'];

/** Stands in the bundle's last statement until the source map is known. */
const LINES = '__numaxLines';

/** Stands in the bundle's first line for the Unicode polyfills, which are bundled apart and cached. */
const UNICODE = '__numaxUnicode';

class Wrong extends Error {}

/** The bundle's text and source map, and what `report.json` says. `exports` are all handlers that the engine binds. */
async function bundle({ entry, sdk }, exports) {
  // React's manual does not import `React` for JSX, and has JSX in `.js` files. A tsconfig.json can choose another transform.
  const hasReact = Boolean(findManifest(dirname(entry), 'node_modules/react'));
  const common = {
    bundle: true,
    format: 'esm',
    // Packages such as axios replace their Node.js files through the `browser` field.
    platform: 'browser',
    define: { 'process.env.NODE_ENV': '"production"' },
    target: 'es2024',
    mainFields: ['browser', 'module', 'main'],
    conditions: ['worker', 'browser', 'import'],
    jsx: hasReact ? 'automatic' : 'transform',
    loader: { '.html': 'text', '.js': hasReact ? 'jsx' : 'js' },
    metafile: true,
    logLevel: 'silent',
    write: false,
    absWorkingDir: dirname(entry),
    outfile: 'bundle.js',
  };
  const servers = serverExports(build, common);
  // The SDK of this very build, whatever stands in node_modules: it fits the WIT and the glue below.
  const ours = {
    name: 'numax',
    setup(b) {
      b.onResolve({ filter: /^(numax|wasi):/ }, ({ path }) => ({ path, external: true, sideEffects: false }));
      b.onResolve({ filter: /^@numax\/sdk(\/|$)/ }, ({ path }) => {
        const name = path.slice('@numax/sdk/'.length) || 'index';
        return { path: join(sdk, `${name}.js`), sideEffects: name === 'building' || name.includes('/install') };
      });
      rollBackInRouters(b);
      // The SDK's optional peer dependency is the project's, and this copy of the SDK can lie outside the project.
      b.onResolve({ filter: /^better-auth\// }, ({ path, kind, importer }) =>
        importer.startsWith(sdk) ? b.resolve(path, { kind, resolveDir: dirname(entry) }) : undefined);
    },
  };
  // Each name of FEATURES that the module uses freely is taken from a file of its own, so the metafile shows it.
  const mark = (name) => `numax-uses:${name}`;
  const watch = {
    name: 'uses',
    setup(b) {
      // The names that the SDK's `fetch` mentions are not the module's.
      b.onResolve({ filter: /^\.\/outgoing\.js$/ }, ({ importer }) => (isOurs(importer) ? { external: true, sideEffects: false } : undefined));
      b.onResolve({ filter: /^numax-uses:/ }, ({ path }) => ({ path, namespace: 'uses', sideEffects: false }));
      b.onLoad({ filter: /.*/, namespace: 'uses' }, ({ path }) => {
        const name = path.slice('numax-uses:'.length);
        const local = `__${name.replace('.', '_')}`;
        return { contents: `const ${local} = [];\nexport { ${local} as ${JSON.stringify(name)} };` };
      });
    },
  };
  const probes = Object.values(FEATURES).flat().concat(EVERYTHING);
  const seen = await build({ ...common, entryPoints: [entry], plugins: [ours, watch, servers], inject: probes.map(mark) });
  const first = Object.values(seen.metafile.outputs)[0];
  const used = (name) => Object.entries(first.inputs).some(([path, { bytesInOutput }]) => bytesInOutput > 0 && resolve(dirname(entry), path) === join(sdk, name));
  const has = (name) => first.exports.includes(name);
  // Each file of `on` registers functions for a handler: a module that uses one exports it.
  const registered = readdirSync(join(sdk, 'on')).map((file) => parse(file).name).filter((name) => used(`on/${name}.js`));
  const handlers = Object.fromEntries(registered.map((name) => [`${name}Handler`, `handlers.handler(${name}.handler)`]));
  if (has('default')) Object.assign(handlers, { incomingHandler: 'http.http(module)', requestHandler: 'http.oneCall(module)' });
  // Code that passes the SDK's namespace around keeps all of its files. Older nodes refuse a module that imports `jobs` or `database`.
  const inputs = Object.keys(first.inputs).map((path) => resolve(dirname(entry), path));
  const isNamed = (word) => inputs.some((path) => !isOurs(path) && existsSync(path) && word.test(readFileSync(path, 'utf8')));
  const hasQueues = used('jobs.js') && isNamed(/\bqueue\b/);
  const hasDatabase = used('database.js') && isNamed(/\bdatabase\b/);
  if (hasQueues) handlers.jobHandler = 'handlers.job(jobs)';
  if (has('run')) handlers.run = 'handlers.run(module)';
  if (registered.length > 0 || has('init') || has('shutdown')) {
    handlers.lifecycle = `handlers.handler(handlers.lifecycle(module, [${registered.join(', ')}]))`;
  }
  if (Object.keys(handlers).length === 0) {
    throw new Wrong(
      `${basename(entry)} has nothing that numax calls. Write for example:\n` +
        `  export default { fetch(request) { return new Response('hello'); } }\n` +
        `or export run, init or shutdown, or register a function with queue, every, cron, watch, subscribe or onPeer.`,
    );
  }
  const files = ['handlers', ...registered.map((name) => `on/${name}`), ...(has('default') ? ['http'] : []), ...(hasQueues ? ['jobs'] : [])];
  const glue = [
    `import * as module from ${JSON.stringify(entry)};`,
    ...files.map((file) => `import * as ${basename(file)} from '@numax/sdk/${file}';`),
    ...Object.entries(handlers).map(([name, code]) => `export const ${name} = ${code};`),
  ].join('\n');
  const input = (contents) => ({ contents, resolveDir: dirname(entry), sourcefile: 'numax-entry.js' });

  const names = new Set(
    Object.entries(first.inputs)
      .filter(([path, { bytesInOutput }]) => path.startsWith('uses:') && bytesInOutput > 0)
      .map(([path]) => path.slice('uses:numax-uses:'.length)),
  );
  // Encoding a form draws a random boundary. Frameworks that only parse forms do not count.
  const own = Object.keys(first.inputs).filter((path) => !path.includes('node_modules/') && !isOurs(path));
  const ownFiles = own.map((path) => resolve(dirname(entry), path)).filter((path) => existsSync(path));
  const readsForm = ownFiles.some((path) => /\bformData\b/.test(readFileSync(path, 'utf8')));
  if (readsForm || /\bnew FormData\b/.test(seen.outputFiles[0].text)) names.add('crypto');
  const code = seen.outputFiles[0].text;
  const unicode = await unicodeScript(code, ownFiles);
  // Without an argument, `format` reads the clock.
  if (/\bDateTimeFormat\b/.test(code)) names.add('Date');
  // Code can also reach the clock in ways that the bundler does not see.
  if (config.time) names.add('Date');
  const all = EVERYTHING.some((name) => names.has(name));
  const features = Object.keys(FEATURES).filter((feature) => all || FEATURES[feature].some((name) => names.has(name)));

  // The engine binds all handlers, so those that the module lacks are there, too, and stay out of the component.
  const absent = Object.entries(exports).filter(([name]) => !(name in handlers));
  const hono = has('default') && Object.keys(first.inputs).find((path) => path.endsWith('node_modules/hono/dist/hono.js'));
  // Better Auth needs AsyncLocalStorage. Other modules do not pay for it.
  const hasAsyncContext = used('better-auth/adapter.js');
  const whole = [
    ...['web/install', ...features.flatMap((feature) => INSTALLERS[feature] ?? [])].map((file) => `import '@numax/sdk/${file}';`),
    ...(hasAsyncContext ? [`import '@numax/sdk/async-context/install';`] : []),
    `import { built } from '@numax/sdk/building';`,
    ...(has('default') ? [`import { warmUp } from '${hono ? '@numax/sdk/warm-up-hono' : '@numax/sdk/warm-up'}';`, 'await warmUp();'] : []),
    ...(features.includes('wasi:random/random') && /\bsubtle\b/.test(code) ? [`import '@numax/sdk/crypto/install';`] : []),
    glue,
    ...absent.map(([name, functions]) => `export const ${name} = { ${functions.map((f) => `${f}() {}`).join(', ')} };`),
    `built(${LINES});`,
  ].join('\n');
  const alias = hono ? { 'numax-hono': resolve(dirname(entry), hono) } : {};
  const { banner, supported } = unicodeOptions(code);
  if (hasAsyncContext) supported['for-await'] = false;
  const result = await build({ ...common, banner, supported, alias, stdin: input(whole), plugins: [ours, servers], minifySyntax: true, sourcemap: 'external' });
  const text = (end) => result.outputFiles.find(({ path }) => path.endsWith(end)).text;
  const output = Object.entries(result.metafile.outputs).find(([path]) => path.endsWith('.js'))[1];
  const sources = Object.keys(result.metafile.inputs).map((path) => resolve(dirname(entry), path));
  const isWanted = (path) => (hasQueues || !path.startsWith('numax:runtime/jobs@')) && (hasDatabase || !path.startsWith('numax:runtime/database@'));
  const imports = [...features, ...output.imports.map(({ path }) => path).filter(isWanted)];
  const bundled = { code: text('.js'), map: new SourceMap(JSON.parse(text('.map'))) };
  const { code: script, map } = hasAsyncContext ? await trackAwaits(bundled) : bundled;
  return {
    code: script.replace(LINES, () => JSON.stringify(lineTable(script, map))).replace(UNICODE, () => unicode),
    map,
    warnings: result.warnings,
    report: {
      imports,
      without: Object.keys(FEATURES).filter((feature) => !imports.some((path) => path.split('@')[0] === feature)),
      exports: Object.keys(handlers).map((name) => name.replace(/[A-Z]/g, (c) => `-${c.toLowerCase()}`)),
      sources: sources.filter((path) => existsSync(path)),
    },
  };
}

/** The bundle in which each `await` keeps the context of AsyncLocalStorage. */
async function trackAwaits({ code, map }) {
  const { withTrackedAwaits } = await import(pathToFileURL(join(config.sdk, 'async-context/awaits.js')));
  return withTrackedAwaits(code, parseScript(code, { ecmaVersion: 'latest', sourceType: 'module' }), map);
}

/**
 * The engine cannot parse a literal with `\p{…}`, so it must become a call of `RegExp`. esbuild's own setting for that overlooks
 * escapes inside a class. These settings convert every literal with the flag u, v or y.
 */
function unicodeOptions(code) {
  const keepLiterals = !/\\[pP]\{/.test(code);
  return { banner: { js: `${UNICODE};` }, supported: { 'regexp-sticky-and-unicode-flags': keepLiterals, 'regexp-set-notation': keepLiterals } };
}

/** The Unicode polyfills for the tree-shaken `code`, with the locales that the project and its `ownFiles` name. */
async function unicodeScript(code, ownFiles) {
  const { projectLocales } = await import(pathToFileURL(join(config.sdk, 'intl/project.js')));
  const locales = () => {
    try {
      return projectLocales(dirname(config.entry), ownFiles);
    } catch (e) {
      throw new Wrong(e.message);
    }
  };
  return unicodePolyfills(code, locales, config.sdk, join(dirname(config.engine), 'unicode'));
}

/** For each row of the bundle, `column,file,line` wherever another line of a source begins. `file` is an index of `files`. */
function lineTable(code, map) {
  const { sources } = map.payload;
  const indices = new Map(sources.map((file, index) => [file, index]));
  const rows = code.split('\n').map((text, row) => {
    const places = [];
    let at = map.findEntry(row, text.length);
    for (; at.generatedLine === row; at = map.findEntry(row, at.generatedColumn - 1)) {
      const place = [at.generatedColumn, indices.get(at.originalSource), at.originalLine + 1];
      if (places.at(-1)?.[1] === place[1] && places.at(-1)?.[2] === place[2]) places.pop();
      places.push(place);
    }
    return places.reverse().join(' ');
  });
  return { files: sources.map((file) => (isOurs(file) ? '' : file)), rows };
}

const isOurs = (file) => file === 'numax-entry.js' || resolve(dirname(config.entry), file).startsWith(config.sdk);

/** An import that the bundle cannot follow: the file would have to be there when the module runs. */
function* late({ code, map }) {
  for (const { index } of code.matchAll(/\bimport\(/g)) {
    const before = code.slice(0, index).split('\n');
    const place = source(map, before.length, before.at(-1).length + 1);
    // Packages try such imports for other platforms, as Hono's logger does, and the author could not mend them.
    if (place && !place.file.includes('node_modules/')) yield `${place.shown}: this import needs a file when the module runs, and there are none. Name the file itself.`;
  }
}

/** Where a place of the bundle comes from, unless that is the SDK. */
function source(map, row, column) {
  const { originalSource: file, originalLine, originalColumn } = map.findEntry(row - 1, column - 1);
  if (!file || isOurs(file)) return undefined;
  return { file, line: originalLine, shown: `${file}:${originalLine + 1}:${originalColumn + 1}` };
}

/** What the engine says of an exception, with the line that it comes from and places in the sources. */
function placed(text, map) {
  const [, message] = /^bundle\.js:\d+:\d+ (.*)$/m.exec(text) ?? [];
  const frames = [...text.matchAll(/^ {2}(.*)@bundle\.js:(\d+):(\d+)$/gm)];
  const stack = frames.map(([, name, row, column]) => ({ name, ...source(map, row, column) })).filter(({ file }) => file);
  if (!message || stack.length === 0) {
    return text.replace(/bundle\.js:(\d+):(\d+)/g, (_, row, column) => source(map, row, column)?.shown ?? '@numax/sdk');
  }
  const [{ file, line, shown }] = stack;
  const code = readFileSync(resolve(dirname(config.entry), file), 'utf8').split('\n')[line].trim();
  return [`${shown}: ${message}`, '', `    ${code}`, '', ...stack.map(({ name, shown }) => `  ${name || 'top level'} (${shown})`)].join('\n');
}

/** esbuild's messages. What it proposes when a package is not there is for other uses. */
function shown(kind, messages) {
  const mend = (message) => {
    const [, name] = /^Could not resolve "(.*)"$/.exec(message.text) ?? [];
    if (!name) return message;
    const pkg = name.split('/', name.startsWith('@') ? 2 : 1).join('/');
    const node = builtinModules.includes(name.replace(/^node:/, ''));
    const why = node ? `${name} is a part of Node, and does not exist in a module; only what the web and @numax/sdk offer does` : message.text;
    return { ...message, text: why, notes: node || /^[./]/.test(name) ? [] : [{ text: `Is it installed? npm install ${pkg}` }] };
  };
  return formatMessages(messages.map(mend), { kind });
}

/** Builds the module of `config`, and adds to `said`. */
async function make(said) {
  const { work } = config;
  const made = await engine(config.engine, config.wit);
  const bundled = await bundle(config, made.exports);
  said.push(...(await shown('warning', bundled.warnings)), ...late(bundled));
  writeFileSync(join(work, 'bundle.js'), bundled.code);
  await new Promise((written) => stdout.write(' ', written));
  const { memory, printed } = await run(made, work, 'bundle.js').catch((e) => {
    const why = 'Code outside of functions runs while the module is built; an exception there fails the build.';
    throw new Wrong(`${placed(e.message, bundled.map)}\n\n${why}`);
  });
  said.push(printed);
  writeFileSync(join(work, 'memory'), memory);
  writeFileSync(join(work, 'report.json'), JSON.stringify(bundled.report));
}

/** Of the build under way. */
let config;
for await (const line of createInterface({ input: stdin })) {
  config = JSON.parse(line);
  const said = [];
  let built = true;
  try {
    await make(said);
  } catch (e) {
    built = false;
    said.push(...(Array.isArray(e?.errors) ? await shown('error', e.errors) : [e instanceof Wrong ? e.message : (e?.stack ?? String(e))]));
  }
  console.log(JSON.stringify({ built, said: said.join('\n').toWellFormed() }));
}
