// Ids that sort by time: 12 hexadecimal digits of milliseconds, 4 of a counter, and 16 random ones.

import { lastId } from '#host';
import { NumaxError, call } from './errors.js';

/** The counter starts below half of its range, so at least 32,768 ids fit into a millisecond. */
const MAX_START = 0x7fff;
const MAX_COUNT = 0xffff;

/** @type {(number: number, digits: number) => string} */
const hex = (number, digits) => number.toString(16).padStart(digits, '0');

/** @param {Date | number} [at] */
export function id(at) {
  const now = Number(at ?? Date.now());
  if (at !== undefined) return hex(now, 12);
  // The clock of a module that may not read it stands still: its ids would not sort, and be stored like that for good.
  if (now === 0) throw new NumaxError('denied', 'time = true');
  const random = crypto.getRandomValues(new Uint32Array(3));
  const last = call(lastId);
  if (now > last.time || last.count === MAX_COUNT) {
    last.time = Math.max(now, last.time + 1);
    last.count = random[0] & MAX_START;
  } else {
    last.count += 1;
  }
  return `${hex(last.time, 12)}${hex(last.count, 4)}${hex(random[1], 8)}${hex(random[2], 8)}`;
}
