// Derives date patterns from the `Intl.DateTimeFormat` of Node.js, by formatting sample dates with each combination of options.
// Like ICU, it treats the date and the time separately, and records how the two are joined.

import { zoneNames } from './zones.mjs';

/** @import { DatePart, DateTable, Options, ZoneTable } from '../../src/intl/types.js' */

const NUMBER = ['numeric', '2-digit'];
const NAME = ['narrow', 'short', 'long'];
const STYLE = ['full', 'long', 'medium', 'short'];

/** The options and values that multiply the table, and are only included if a module's source has the word. */
export const OPTIONAL_WORDS = [
  'weekday', 'era', 'fractionalSecondDigits', 'timeZoneName', 'shortOffset', 'longOffset', 'timeStyle', 'hour12', 'hourCycle', 'timeZone',
];

/** Its day, minute and second have one digit, which shows whether a pattern pads them. */
const SAMPLE = Date.UTC(2023, 0, 1, 3, 4, 5, 678);

/** The time that shows where a date pattern puts its time. */
const CLOCK = { hour: '2-digit', minute: '2-digit', second: '2-digit', hourCycle: 'h23' };

const HOURS = Array.from({ length: 24 }, (_, hour) => new Date(SAMPLE).setUTCHours(hour));

/**
 * A date for each value of the fields that have names.
 * @type {Record<string, number[]>}
 */
const SAMPLES = {
  era: [new Date(SAMPLE).setUTCFullYear(-5), SAMPLE],
  month: Array.from({ length: 12 }, (_, month) => new Date(SAMPLE).setUTCMonth(month)),
  weekday: Array.from({ length: 7 }, (_, day) => new Date(SAMPLE).setUTCDate(1 + day)),
  hour: HOURS,
  dayPeriod: HOURS,
};

/**
 * All ways to leave out each option or to give it one of its values.
 * @param {Record<string, unknown[]>} choices
 */
function combinations(choices) {
  /** @type {Options[]} */
  let all = [{}];
  for (const [name, values] of Object.entries(choices)) {
    all = all.flatMap((options) => [options, ...values.map((value) => ({ ...options, [name]: value }))]);
  }
  return all;
}

/** Numbers distinct values. */
class Pool {
  /** @type {Map<string, number>} */
  indices = new Map();

  /** @param {unknown} value */
  add(value) {
    const json = JSON.stringify(value);
    const index = this.indices.get(json) ?? this.indices.size;
    this.indices.set(json, index);
    return index;
  }
}

class Sampler {
  names = new Pool();
  /** @type {Map<string, number>} */
  #hours = new Map();

  /** @param {string} locale */
  constructor(locale) {
    this.locale = locale;
    /** @type {DatePart[]} */
    this.time = this.pattern(CLOCK).parts;
  }

  /** @param {Options} options */
  pattern({ hourCycle, ...options }) {
    const cycle = typeof hourCycle === 'boolean' ? { hour12: hourCycle } : { hourCycle };
    const format = new Intl.DateTimeFormat(this.locale, { ...options, ...cycle, timeZone: 'UTC' });
    /** @type {Options} */
    const resolved = format.resolvedOptions();
    for (const name of ['locale', 'calendar', 'numberingSystem', 'timeZone']) delete resolved[name];
    /** @type {DatePart[]} */
    const parts = format.formatToParts(SAMPLE).map(({ type, value }, i) => {
      if (type === 'literal') return [type, value];
      if (type === 'timeZoneName') return [type, options.timeZoneName ?? (value.length > 'GMT+0'.length || options.timeStyle === 'full' ? 'long' : 'short')];
      if (!SAMPLES[type]) return [type, [...value].length];
      const sample = () => this.names.add(SAMPLES[type].map((date) => format.formatToParts(date)[i].value));
      if (SAMPLES[type] !== HOURS) return [type, sample()];
      // Thousands of patterns share a few ways to write the hour, which two samples tell apart.
      const key = [type, value, format.formatToParts(HOURS[0])[i].value, format.formatToParts(HOURS[23])[i].value].join();
      if (!this.#hours.has(key)) this.#hours.set(key, sample());
      return [type, this.#hours.get(key)];
    });
    return { parts, resolved };
  }

  /**
   * The pattern of a date with a time, in which the time is replaced by one part.
   * @param {Options} date
   */
  withTime(date) {
    const { parts, resolved } = this.pattern({ ...date, ...CLOCK });
    const [first, last] = ['hour', 'second'].map((field) => parts.findIndex(([type]) => type === field));
    // Literals at the ends of the time have merged with their neighbours.
    const [before, after] = [this.time[0], this.time[this.time.length - 1]].map(([type, text]) => (type === 'literal' ? text.length : 0));
    if (before) parts[first - 1][1] = parts[first - 1][1].slice(0, -before);
    if (after) parts[last + 1][1] = parts[last + 1][1].slice(after);
    parts.splice(first, last - first + 1, ['time', 0]);
    for (const name of [...Object.keys(CLOCK), 'hour12']) delete resolved[name];
    return { parts: parts.filter(([, detail]) => detail !== ''), resolved };
  }
}

/**
 * @param {string} locale
 * @param {string[]} words Those of `OPTIONAL_WORDS` that the module has.
 * @param {ZoneTable} zones
 * @returns {DateTable}
 */
export function dateTable(locale, words, zones) {
  /** @type {<T>(word: string, values: T[]) => T[]} */
  const optional = (word, values) => (words.includes(word) ? values : []);
  const weekday = optional('weekday', NAME);
  const timeZoneName = optional('timeZoneName', ['short', 'long', ...words.filter((word) => word.endsWith('Offset'))]);
  const hourCycle = [...optional('hour12', [true, false]), ...optional('hourCycle', ['h11', 'h12', 'h23', 'h24'])];
  const date = { weekday, era: optional('era', NAME), year: NUMBER, month: [...NUMBER, ...NAME], day: NUMBER };
  const time = { hour: NUMBER, minute: NUMBER, second: NUMBER, fractionalSecondDigits: optional('fractionalSecondDigits', [3]), hourCycle, timeZoneName };
  const style = { dateStyle: STYLE, timeStyle: optional('timeStyle', STYLE), hourCycle };
  const fields = Object.keys({ ...date, ...time, ...style });

  const format = new Intl.DateTimeFormat(locale, { timeStyle: 'short' });
  const { calendar, numberingSystem } = format.resolvedOptions();
  const [sampler, patterns] = [new Sampler(locale), new Pool()];
  /** @type {(all: Options[], sample: (options: Options) => unknown) => Record<string, number>} */
  const indexOf = (all, sample) =>
    Object.fromEntries(all.filter(isUsual).map((options) => [fields.map((name) => options[name]).join(), patterns.add(sample(options))]));
  const whole = [{ ...date, timeZoneName }, { weekday, ...time }, style].flatMap(combinations);
  const zoneStyles = new Set([...timeZoneName, ...optional('timeStyle', ['short', 'long'])]);
  return {
    calendar,
    numberingSystem,
    digits: Array.from({ length: 10 }, (_, digit) => digit.toLocaleString('en', { numberingSystem })),
    plainSpaces: !new Intl.DateTimeFormat('en', { timeStyle: 'short' }).format(SAMPLE).includes('\u202f'),
    fields,
    index: indexOf(whole, (options) => sampler.pattern(options)),
    withTime: indexOf(combinations(date).filter(({ year, month, day }) => year || month || day), (options) => sampler.withTime(options)),
    patterns: [...patterns.indices.keys()],
    names: Array.from(sampler.names.indices.keys(), (json) => JSON.parse(json)),
    zoneNames: Object.fromEntries(Array.from(zoneStyles, (style) => [style, zoneNames(zones, locale, style)])),
  };
}

/**
 * Leaves out combinations that the SDK never looks up.
 * @param {Options} options
 */
function isUsual({ year, month, day, hour, minute, second, hourCycle, timeStyle }) {
  const hasGap = (year && !month && day) || (hour && !minute && second);
  return !hasGap && (hourCycle === undefined || hour || timeStyle);
}
