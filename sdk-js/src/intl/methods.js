// The locale-sensitive methods of the built-in types, in terms of `Intl`. The engine's own ignore their arguments.

import { localeList, unsupported } from './locales.js';

/** @import { Options } from './types.js' */

const DATE = { year: 'numeric', month: 'numeric', day: 'numeric' };
const TIME = { hour: 'numeric', minute: 'numeric', second: 'numeric' };
const DATE_OPTIONS = [...Object.keys(DATE), 'weekday', 'dateStyle'];
const TIME_OPTIONS = [...Object.keys(TIME), 'dayPeriod', 'fractionalSecondDigits', 'timeStyle'];

/**
 * The last formatter of each kind. A sort or a table asks for the same one many times.
 * @type {Record<string, { key: string | false, value: any }>}
 */
const recent = {};

/** @type {(name: string, locales: unknown, options?: Options) => any} */
function formatter(name, locales, options) {
  const isPlain = typeof locales !== 'object' && (options === undefined || Object.getPrototypeOf(options) === Object.prototype);
  const key = isPlain && `${locales} ${options && JSON.stringify(options)}`;
  if (key && recent[name]?.key === key) return recent[name].value;
  const constructor = Reflect.get(globalThis.Intl ?? {}, name);
  if (!constructor) throw new TypeError(`Intl.${name} is not in this module, because its source does not name this method`);
  recent[name] = { key, value: new constructor(locales, options) };
  return recent[name].value;
}

/**
 * @param {Options} defaults Apply unless one of `overriding` is set.
 * @param {string[]} overriding
 * @param {string} [forbidden]
 * @returns {(this: Date, locales?: unknown, options?: Options) => string}
 */
function dateMethod(defaults, overriding, forbidden) {
  return function (locales, options = {}) {
    if (Number.isNaN(this.getTime())) return 'Invalid Date';
    if (forbidden && options[forbidden] !== undefined) throw new TypeError(`this method does not take the option ${forbidden}`);
    const isComplete = overriding.some((name) => options[name] !== undefined);
    return formatter('DateTimeFormat', locales, isComplete ? options : { ...options, ...defaults }).format(this);
  };
}

/** @type {(this: number | bigint, locales?: unknown, options?: Options) => string} */
function formatNumber(locales, options) {
  return formatter('NumberFormat', locales, options).format(this.valueOf());
}

/** @type {(this: any[], locales?: unknown, options?: Options) => string} */
function formatElements(locales, options) {
  return Array.from(this, (element) => element?.toLocaleString(locales, options) ?? '').join();
}

/**
 * The last comparison without options. A sort calls it too often to build a key for `recent` each time.
 * @type {{ locales: unknown, compare: (a: unknown, b: unknown) => number } | undefined}
 */
let plain;

/** @type {(this: string, other: unknown, locales?: unknown, options?: Options) => number} */
function localeCompare(other, locales, options) {
  if (options !== undefined || typeof locales === 'object') return formatter('Collator', locales, options).compare(this, other);
  if (!plain || plain.locales !== locales) plain = { locales, compare: formatter('Collator', locales).compare };
  return plain.compare(this, other);
}

/** @param {unknown} locales */
const languageOf = (locales) => localeList(locales)[0]?.split('-')[0];

/** @type {(this: string, locales?: unknown) => string} */
function toLocaleLowerCase(locales) {
  const [text, language] = [String(this), languageOf(locales)];
  if (language === 'lt' && /[ÌÍĨ]|[IJĮ][\u0300-\u036f]/.test(text)) throw unsupported('Lithuanian case mapping of an accented I or J');
  return (['tr', 'az'].includes(language) ? text.replace(/İ|I\u0307/g, 'i').replaceAll('I', 'ı') : text).toLowerCase();
}

/** @type {(this: string, locales?: unknown) => string} */
function toLocaleUpperCase(locales) {
  const [text, language] = [String(this), languageOf(locales)];
  if (language === 'el' || (language === 'lt' && text.includes('\u0307'))) throw unsupported(`toLocaleUpperCase for this text in ${language}`);
  return (['tr', 'az'].includes(language) ? text.replaceAll('i', 'İ') : text).toUpperCase();
}

/** @type {[prototype: any, methods: Record<string, Function>][]} */
export const METHODS = [
  [Number.prototype, { toLocaleString: formatNumber }],
  [BigInt.prototype, { toLocaleString: formatNumber }],
  [Array.prototype, { toLocaleString: formatElements }],
  [Object.getPrototypeOf(Uint8Array.prototype), { toLocaleString: formatElements }],
  [String.prototype, { localeCompare, toLocaleLowerCase, toLocaleUpperCase }],
  [
    Date.prototype,
    {
      toLocaleString: dateMethod({ ...DATE, ...TIME }, [...DATE_OPTIONS, ...TIME_OPTIONS]),
      toLocaleDateString: dateMethod(DATE, DATE_OPTIONS, 'timeStyle'),
      toLocaleTimeString: dateMethod(TIME, TIME_OPTIONS, 'dateStyle'),
    },
  ],
];
