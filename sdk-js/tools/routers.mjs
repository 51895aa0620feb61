// Makes routers roll the turn back when they catch an error of the app.
//
// A router turns such an error into an ordinary response, which would commit. No router has a hook for all of its instances, and
// an app's own error handler replaces the default one. So the bundle gets a call of `caught` where a router passes the error on.

import { readFileSync } from 'node:fs';

/** The name of `caught` in a router's file. */
const CAUGHT = '__numaxCaught';

/** Each `place` ends with the name of the error, which is its second group. */
const ROUTERS = [
  { file: /[\\/]hono[\\/]dist[\\/](cjs[\\/])?hono-base\.js$/, place: /(this\.errorHandler\()(\w+)/g },
  { file: /[\\/]hono[\\/]dist[\\/](cjs[\\/])?compose\.js$/, place: /(await onError\()(\w+)/g },
  { file: /[\\/]hono[\\/]dist[\\/](cjs[\\/])?helper[\\/]streaming[\\/](stream|sse)\.js$/, place: /(await onError\(|console\.error\()(\w+)/g },
  { file: /[\\/]node_modules[\\/]itty-router[\\/](index|Router|AutoRouter)\.m?js$/, place: /(await \w+\.catch\()(\w+)/g },
];

/**
 * The file with the calls. Its lines keep their numbers.
 * @type {(source: string, place: RegExp) => string}
 */
function withCalls(source, place) {
  const isModule = /\bexport\s*\{/.test(source);
  const binding = isModule
    ? `import { caught as ${CAUGHT} } from '@numax/sdk/caught';`
    : `function ${CAUGHT}(error) { return require('@numax/sdk/caught').caught(error); }`;
  return `${source.replace(place, `$1${CAUGHT}($2)`)}\n${binding}\n`;
}

/** @param {{ onLoad(options: { filter: RegExp }, load: (file: { path: string }) => object): void }} build of an esbuild plugin */
export function rollBackInRouters(build) {
  for (const { file, place } of ROUTERS) {
    build.onLoad({ filter: file }, ({ path }) => {
      const source = readFileSync(path, 'utf8');
      if (source.search(place) >= 0) return { contents: withCalls(source, place) };
      const text = `numax cannot find where ${path} catches errors, so a thrown error would commit the handler's writes`;
      return { errors: [{ text, notes: [{ text: 'Use a version that "Libraries" in .numax/sdk/README.md lists, or upgrade numax.' }] }] };
    });
  }
}
