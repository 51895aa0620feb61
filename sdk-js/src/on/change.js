// Functions that are called when values change.

import { changes } from '#host';
import { call } from '../errors.js';
import { named, registered } from '../values.js';

const noted = [];

export const watch = (values, f) => void noted.push({ ...named(values), f: registered(f, 'what hears of changes') });

const fits = ({ family, pattern }, { family: changed, key }) =>
  family === changed && (pattern.endsWith('*') ? key.startsWith(pattern.slice(0, -1)) : key === pattern);

export const init = () => noted.forEach(({ family, pattern }) => call(changes.watch, family, pattern));

/** `change-handler`: each function hears of what it watches. */
export const handler = {
  async onChange(all) {
    for (const watched of noted) {
      const its = all.filter((change) => fits(watched, change));
      if (its.length > 0) await watched.f(its);
    }
  },
};
