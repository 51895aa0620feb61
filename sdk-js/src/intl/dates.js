// `Intl.DateTimeFormat`, with patterns that the build derives from Node.js. The polyfill of FormatJS searches for its patterns at
// run time, which is too slow for an interpreter that starts afresh for each request.

import { checkDateOptions, choice, define, unsupported, withLocales } from './locales.js';
import { Zone } from './zones.js';

/** @import { DatePart, DatePattern, DateTable, Options, ZoneTable } from './types.js' */

const NUMBER = ['numeric', '2-digit'];
const NAME = ['narrow', 'short', 'long'];
const STYLE = ['full', 'long', 'medium', 'short'];
const DATE = { weekday: NAME, era: NAME, year: NUMBER, month: [...NUMBER, ...NAME], day: NUMBER };
const TIME = {
  hour: NUMBER,
  minute: NUMBER,
  second: NUMBER,
  fractionalSecondDigits: ['1', '2', '3'],
  timeZoneName: ['short', 'long', 'shortOffset', 'longOffset'],
};
const BUDDHIST_YEARS_AHEAD = 543;

/** @type {Map<string, DateTable>} */
const tables = new Map();

/** @type {ZoneTable} */
let zones;

/**
 * The options of a group that are set.
 * @type {(options: Options, group: Record<string, string[]>) => Options}
 */
function read(options, group) {
  const names = Object.keys(group).filter((name) => options[name] !== undefined);
  return Object.fromEntries(names.map((name) => [name, choice(options, name, group[name])]));
}

/** @type {(table: DateTable, index: Record<string, number>, options: Options) => DatePattern | undefined} */
function lookUp({ fields, patterns }, index, options) {
  // The number of fractional digits does not change a pattern.
  const key = fields.map((name) => (name === 'fractionalSecondDigits' ? options[name] && 3 : options[name])).join();
  return index[key] === undefined ? undefined : JSON.parse(patterns[index[key]]);
}

/** @type {(table: DateTable, options: Options) => DatePattern | undefined} */
function findPattern(table, options) {
  const [date, time, style] = [read(options, DATE), read(options, TIME), read(options, { dateStyle: STYLE, timeStyle: STYLE })];
  const hasStyle = style.dateStyle || style.timeStyle;
  if (hasStyle && Object.keys({ ...date, ...time }).length > 0) throw new TypeError('dateStyle and timeStyle cannot be combined with single fields');
  const cycle = choice(options, 'hourCycle', ['h11', 'h12', 'h23', 'h24']);
  if (time.hour || style.timeStyle) time.hourCycle = options.hour12 === undefined ? cycle : `${Boolean(options.hour12)}`;
  const whole = lookUp(table, table.index, { ...date, ...time, ...style });
  if (whole || hasStyle) return whole;
  const [outer, inner] = [lookUp(table, table.withTime, date), lookUp(table, table.index, time)];
  if (!outer || !inner) return undefined;
  return {
    parts: outer.parts.flatMap((part) => (part[0] === 'time' ? inner.parts : [part])),
    resolved: { ...outer.resolved, ...inner.resolved },
  };
}

class DateTimeFormat {
  #table;
  #zone;
  #parts;
  /** @type {Options} */
  #options;

  /**
   * @param {string} locale
   * @param {Options} options
   */
  constructor(locale, options = {}) {
    this.#table = /** @type {DateTable} */ (tables.get(locale));
    checkDateOptions(options, this.#table);
    this.#zone = new Zone(zones, options.timeZone === undefined ? 'UTC' : String(options.timeZone));
    const pattern = findPattern(this.#table, options);
    if (!pattern) throw new RangeError(`this module has no date format for ${JSON.stringify(options)}; its source must name each option`);
    this.#parts = pattern.parts;
    const { calendar, numberingSystem } = this.#table;
    this.#options = { locale, calendar, numberingSystem, timeZone: this.#zone.name, ...pattern.resolved };
    this.#options.fractionalSecondDigits &&= Number(options.fractionalSecondDigits);
  }

  /** @param {Date | number} [date] */
  format = (date) => {
    const text = this.formatToParts(date).map(({ value }) => value).join('');
    return this.#table.plainSpaces ? text.replaceAll('\u202f', ' ') : text;
  };

  /** @param {Date | number} date */
  formatToParts(date = Date.now()) {
    const time = new Date(Number(date)).getTime();
    const moment = Number.isNaN(time) ? undefined : this.#zone.at(time);
    if (!moment || Number.isNaN(moment.local.getTime())) throw new RangeError('Invalid time value');
    /** @type {{ type: string, value: string }[]} */
    const parts = [];
    for (const part of this.#parts) {
      const value = this.#text(part, moment.local, moment.period);
      const last = parts.at(-1);
      if (part[0] === 'literal' && last?.type === 'literal') last.value += value;
      else parts.push({ type: part[0], value });
    }
    return parts;
  }

  formatRange() {
    throw unsupported('ranges of dates');
  }

  formatRangeToParts() {
    throw unsupported('ranges of dates');
  }

  resolvedOptions() {
    return { ...this.#options };
  }

  /** @type {(part: DatePart, local: Date, period: number) => string} */
  #text([type, detail], local, period) {
    const { names, zoneNames } = this.#table;
    switch (type) {
      case 'era':
        return names[detail][Number(local.getUTCFullYear() > 0)];
      case 'year':
        return this.#year(local.getUTCFullYear(), detail);
      case 'month':
        return names[detail][local.getUTCMonth()];
      case 'weekday':
        return names[detail][local.getUTCDay()];
      case 'day':
        return this.#number(local.getUTCDate(), detail);
      case 'hour':
      case 'dayPeriod':
        return names[detail][local.getUTCHours()];
      case 'minute':
        return this.#number(local.getUTCMinutes(), detail);
      case 'second':
        return this.#number(local.getUTCSeconds(), detail);
      case 'fractionalSecond':
        return [...this.#number(local.getUTCMilliseconds(), 3)].slice(0, this.#options.fractionalSecondDigits).join('');
      case 'timeZoneName':
        return zoneNames[detail][this.#zone.name].split('|')[period];
      default:
        return detail;
    }
  }

  /** @type {(year: number, width: number) => string} */
  #year(year, width) {
    const ofEra = this.#table.calendar === 'buddhist' ? year + BUDDHIST_YEARS_AHEAD : Math.max(year, 1 - year);
    return width === 2 ? this.#number(ofEra % 100, 2) : this.#number(ofEra, 1);
  }

  /** @type {(value: number, width: number) => string} */
  #number(value, width) {
    const { digits } = this.#table;
    const text = String(value).padStart(width, '0');
    return digits[0] === '0' ? text : text.replace(/\d/g, (digit) => digits[Number(digit)]);
  }
}

/**
 * @param {[tags: string[], table: DateTable][]} locales
 * @param {ZoneTable} zoneTable
 */
export function installDateTimeFormat(locales, zoneTable) {
  zones = zoneTable;
  for (const [tags, table] of locales) for (const tag of tags) tables.set(tag, table);
  define(Intl, { DateTimeFormat: withLocales(DateTimeFormat, [...tables.keys()]) });
}
