// Restricts the constructors of `Intl` to what a module can format correctly. Tests apply the same rules to those of Node.js.

/** @import { Options } from './types.js' */

const DEFAULT_LOCALE = 'en-US';

/** @param {string} what */
export const unsupported = (what) => new RangeError(`numax does not support ${what}; see "Unicode and locale" in the manual of @numax/sdk`);

/**
 * A list of tags in their standard case. Unlike `Intl.getCanonicalLocales` it needs no data, and replaces no obsolete codes.
 * @param {any} locales
 */
export function localeList(locales = []) {
  return Array.from(typeof locales === 'string' || locales.baseName ? [locales] : locales, (locale) => {
    const [language, ...rest] = String(locale).toLowerCase().split('-');
    if (!/^[a-z]{2,8}(?:-[a-z\d]{1,8})*$/i.test(locale)) throw new RangeError(`${JSON.stringify(String(locale))} is not a language tag`);
    const extension = rest.findIndex((part) => part.length === 1);
    const cased = rest.map((part, i) => {
      if (extension >= 0 && i >= extension) return part;
      if (part.length === 4) return part[0].toUpperCase() + part.slice(1);
      return part.length === 2 ? part.toUpperCase() : part;
    });
    return [language, ...cased].join('-');
  });
}

/**
 * The first requested locale that the module has.
 * @param {any} locales
 * @param {string[]} available
 */
function chooseLocale(locales, available) {
  if (locales === undefined) return DEFAULT_LOCALE;
  if (available.includes(locales)) return locales;
  const requested = localeList(locales).map((tag) => (tag === 'default' || tag === 'und' ? DEFAULT_LOCALE : tag));
  const chosen = requested.length === 0 ? DEFAULT_LOCALE : requested.find((tag) => available.includes(tag));
  if (chosen) return chosen;
  const [tag] = requested;
  if (tag.includes('-u-')) throw unsupported(`the extension in the locale ${tag} (use options such as numeric and hourCycle)`);
  throw new RangeError(`the locale ${tag} is not in this module; add it to package.json: "numax": { "locales": ["${tag}"] }`);
}

/**
 * Wraps a constructor, so that it throws where it would fall back to another locale.
 * @param {any} constructor
 * @param {string[]} available
 */
export function withLocales(constructor, available) {
  const supportedLocalesOf = (/** @type {unknown} */ locales) => [...new Set(localeList(locales))].filter((tag) => available.includes(tag));
  return new Proxy(constructor, {
    construct: (target, [locales, options], subclass) => Reflect.construct(target, [chooseLocale(locales, available), options], subclass),
    apply: (target, _this, [locales, options]) => new target(chooseLocale(locales, available), options),
    get: (target, key) => (key === 'supportedLocalesOf' ? supportedLocalesOf : target[key]),
  });
}

/**
 * Reads an option that has a fixed set of values.
 * @param {Options} options
 * @param {string} name
 * @param {string[]} allowed
 */
export function choice(options, name, allowed) {
  const value = options[name] === undefined ? undefined : String(options[name]);
  if (value !== undefined && !allowed.includes(value)) throw new RangeError(`${name} must be one of ${allowed.join(', ')}, not ${value}`);
  return value;
}

/**
 * @param {Options} options
 * @param {Options} locale The locale's own calendar and numbering system.
 */
export function checkDateOptions(options, locale) {
  if (!['gregory', 'buddhist'].includes(locale.calendar)) throw unsupported(`the ${locale.calendar} calendar of this locale`);
  for (const name of ['calendar', 'numberingSystem']) {
    if ((options[name] ?? locale[name]) !== locale[name]) throw unsupported(`the ${name} ${options[name]} in this locale`);
  }
  const { era, year, month, day, hour, minute, second, fractionalSecondDigits: fraction } = options;
  const gaps = [era && !year && (month || day || hour || minute || second), year && !month && day, hour && !minute && second, (hour || minute) && !second && fraction];
  if (gaps.some(Boolean)) throw unsupported('date fields with a gap between them, such as an hour with a second');
  if (options.dayPeriod !== undefined) throw unsupported('the option dayPeriod');
  if (String(options.timeZoneName).endsWith('Generic')) throw unsupported(`the timeZoneName ${options.timeZoneName}`);
  if (['+', '-'].includes(options.timeZone?.[0])) throw unsupported('an offset as timeZone');
}

/** @param {Options} options */
export function checkCollatorOptions({ usage = 'sort', collation = 'default' }) {
  if (usage !== 'sort') throw unsupported(`a collator with the usage ${usage} (leave it out, and set sensitivity)`);
  if (collation !== 'default') throw unsupported(`the collation ${collation}`);
}

/** @param {Options} options */
export function checkSegmenterOptions({ granularity = 'grapheme' }) {
  if (granularity !== 'grapheme') throw unsupported(`a segmenter with the granularity ${granularity}`);
}

/**
 * Defines methods as the built-in ones are: not enumerable.
 * @param {object} object
 * @param {Record<string, any> & ThisType<any>} members
 */
export function define(object, members) {
  for (const [name, value] of Object.entries(members)) Object.defineProperty(object, name, { value, writable: true, configurable: true });
}
