// `numax build` imports this before the module, whose top level runs while it is built. What cannot work then says so, with the
// line that asked for it: without this a call would end the engine, and a random number would be the same in every instance.

import { describe, refuse } from './errors.js';
import { guardCallbacks, trackRejections } from './uncaught.js';
import { endRegistration } from './values.js';

const kept = [];

for (const [object, name, shown] of [
  [Math, 'random', 'Math.random'],
  [crypto, 'getRandomValues', 'crypto.getRandomValues'],
  [crypto, 'randomUUID', 'crypto.randomUUID'],
  [performance, 'now', 'performance.now'],
]) {
  const own = Object.getOwnPropertyDescriptor(object, name);
  const value = () => {
    throw new Error(`${shown}() at the top level runs while the module is built. Call it in a function, for example in init()`);
  };
  Object.defineProperty(object, name, { configurable: true, writable: true, value });
  kept.push(() => (own ? Object.defineProperty(object, name, own) : delete object[name]));
}
refuse('the top level runs while the module is built, and cannot call numax. Do it in a function, for example in init()');
guardCallbacks();

/** What the console shows for a value. It cannot see the fields of the SDK's web classes. */
function printable(x) {
  if (x instanceof Error) return describe(x);
  if (x instanceof Headers) return Object.fromEntries(x);
  if (x instanceof Request) return { method: x.method, url: x.url };
  if (x instanceof Response) return { status: x.status, url: x.url, headers: printable(x.headers) };
  return x;
}

/** Has the stacks of errors name the sources in place of the bundle. Frames of the SDK and of the engine are left out. */
function nameSources({ files, rows }) {
  const stack = Object.getOwnPropertyDescriptor(Error.prototype, 'stack');
  const named = (frame) => {
    const [, name, row, column] = /^(.*)@bundle\.js:(\d+):(\d+)$/.exec(frame) ?? [];
    const places = rows[row - 1]?.split(' ').map((place) => place.split(','));
    const [, file, line] = places?.findLast(([from]) => from <= column - 1) ?? [];
    return files[file] ? `    at ${name || '<anonymous>'} (${files[file]}:${line})\n` : '';
  };
  Object.defineProperty(Error.prototype, 'stack', {
    ...stack,
    get() {
      return stack.get.call(this).split('\n').map(named).join('');
    },
  });
  // The engine's console shows an error by its place in the bundle, and frameworks log so what they catch.
  for (const level of ['debug', 'log', 'info', 'warn', 'error']) {
    const print = console[level].bind(console);
    console[level] = (...all) => print(...all.map(printable));
  }
}

/** The top level has run. `lines` say where each part of the bundle comes from, see `lineTable` of build.mjs. */
export function built(lines) {
  nameSources(lines);
  trackRejections();
  for (const restore of kept) restore();
  refuse(undefined);
  endRegistration();
}
