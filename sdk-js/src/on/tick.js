// Functions that are called by the clock. They are noted at the top level, which runs while the module is built, and the
// host hears of them in `init`. A module that uses a file of this folder exports its handler.

import { timers } from '#host';
import { call } from '../errors.js';
import { registered, string, u32 } from '../values.js';

export const noted = [];

/** `start` tells the host of a timer of this name. */
const note = (when, f, start) => noted.push({ name: `${when} (${noted.length + 1})`, f: registered(f, 'what a timer calls'), start });

export function every(milliseconds, f) {
  const period = u32(milliseconds, 'the period in milliseconds');
  note(`every ${period} ms`, f, (name) => timers.every(name, period));
}

export function cron(expression, f, { scope = 'one-node' } = {}) {
  const when = string(expression, 'a cron expression');
  if (scope !== 'one-node' && scope !== 'every-node') throw new TypeError(`scope must be 'one-node' or 'every-node', not ${String(scope)}`);
  note(when, f, (name) => timers.cron(name, when, scope));
}

export const init = () => noted.forEach(({ name, start }) => call(start, name));

/** `tick-handler`. */
export const handler = { onTick: (name) => noted.find((timer) => timer.name === name)?.f() };
