// The UTC offsets of time zones.

/** @import { ZoneTable } from './types.js' */

/** The table has transitions up to this year. Later years repeat an earlier one that has the same calendar. */
const LAST_YEAR = 2099;

/** @param {number} year */
const calendarOf = (year) => [0, 2].map((month) => new Date(Date.UTC(year, month)).getUTCDay()).join();

/** @param {number} time */
function withinTable(time) {
  const year = new Date(time).getUTCFullYear();
  if (year <= LAST_YEAR) return time;
  let same = LAST_YEAR;
  while (calendarOf(same) !== calendarOf(year)) same--;
  return new Date(time).setUTCFullYear(same);
}

export class Zone {
  /** @type {number[][]} */
  #rules;

  /**
   * @param {ZoneTable} table
   * @param {string} name
   */
  constructor({ zones, rules }, name) {
    const key = name.toLowerCase();
    if (!Object.hasOwn(zones, key)) {
      const hint = rules.length === 1 ? ' (a module has time zones only if its source names the option timeZone)' : '';
      throw new RangeError(`Invalid time zone specified: ${name}${hint}`);
    }
    this.name = zones[key][0];
    this.#rules = JSON.parse(rules[zones[key][1]]);
  }

  /**
   * The period, such as summer time, at a time in milliseconds, and a date whose UTC fields are the local ones.
   * @param {number} time
   */
  at(time) {
    const [offsets, transitions, periods] = this.#rules;
    const seconds = withinTable(time) / 1000;
    let i = 0;
    while (transitions[i] <= seconds) i++;
    return { period: periods[i], local: new Date(time + offsets[periods[i]] * 1000) };
  }
}
