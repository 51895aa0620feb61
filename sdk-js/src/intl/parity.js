// For tests: gives a handler the locales, the defaults and the limits of `Intl` that it has on a real node.

import { readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { argv, cwd } from 'node:process';
import { inGuest } from '../parity.js';
import { checkCollatorOptions, checkDateOptions, checkSegmenterOptions, define, unsupported, withLocales } from './locales.js';
import { METHODS } from './methods.js';
import { isScript, packageFolder, projectLocales } from './project.js';

/** @import { Options } from './types.js' */

const { Collator, DateTimeFormat, Segmenter } = Intl;

/**
 * @param {string} folder
 * @returns {string[]}
 */
function sourceFiles(folder) {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    if (/^(\.|(node_modules|dist|tests?)$)|\b(test|spec)\./.test(entry.name)) return [];
    if (entry.isDirectory()) return sourceFiles(join(folder, entry.name));
    return entry.isFile() && isScript(entry.name) ? [join(folder, entry.name)] : [];
  });
}

/** @type {string[] | undefined} */
let locales;

/** @param {unknown} constructor */
function restricted(constructor) {
  if (!locales) {
    const folder = packageFolder(argv[1] ? dirname(argv[1]) : cwd()) ?? cwd();
    locales = projectLocales(folder, sourceFiles(folder)).flat();
  }
  return withLocales(constructor, locales);
}

/**
 * A constructor whose options pass through `check`.
 * @param {any} constructor
 * @param {(options: Options, locale: string) => Options | void} check
 */
const checked = (constructor, check) =>
  new Proxy(constructor, {
    construct: (target, [locale, options = {}], subclass) => Reflect.construct(target, [locale, check(options, locale) ?? options], subclass),
  });

/**
 * Gives a property another value while a handler runs.
 * @param {any} object
 * @param {string} name
 * @param {(original: any) => unknown} replace
 */
function override(object, name, replace) {
  const original = object[name];
  Object.defineProperty(object, name, {
    configurable: true,
    get: () => (inGuest() ? replace(original) : original),
    set(value) {
      define(this, { [name]: value });
    },
  });
}

/** @type {(options: Options, locale: string) => Options} */
function dateOptions(options, locale) {
  checkDateOptions(options, new DateTimeFormat(locale).resolvedOptions());
  return Object.create(options, { timeZone: { value: options.timeZone ?? 'UTC' } });
}

for (const name of ['NumberFormat', 'PluralRules', 'ListFormat', 'RelativeTimeFormat']) override(Intl, name, restricted);
for (const name of ['DisplayNames', 'DurationFormat', 'supportedValuesOf']) override(Intl, name, () => undefined);
override(Intl, 'DateTimeFormat', () => restricted(checked(DateTimeFormat, dateOptions)));
override(Intl, 'Collator', () => restricted(checked(Collator, checkCollatorOptions)));
override(Intl, 'Segmenter', () => checked(Segmenter, checkSegmenterOptions));
for (const name of ['formatRange', 'formatRangeToParts']) {
  override(DateTimeFormat.prototype, name, () => () => {
    throw unsupported('ranges of dates');
  });
}
for (const [prototype, methods] of METHODS) {
  for (const [name, method] of Object.entries(methods)) override(prototype, name, () => method);
}
