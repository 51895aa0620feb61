// Assembles `Intl`. The build generates the calls, for the parts that a module uses.

import { checkSegmenterOptions, define, localeList, withLocales } from './locales.js';
import { METHODS } from './methods.js';

export function installMethods() {
  for (const [prototype, methods] of METHODS) define(prototype, methods);
}

export function installNamespace() {
  define(globalThis, { Intl: { [Symbol.toStringTag]: 'Intl' } });
  // FormatJS calls this. A module that names it gets the complete polyfill.
  define(Intl, { getCanonicalLocales: localeList });
}

/**
 * Installs a constructor of FormatJS.
 * @param {string} name
 * @param {any} constructor
 * @param {[tags: string[], load: () => void][]} locales `load` runs a data file, which calls `Intl[name].__addLocaleData`.
 */
export function installFormatJs(name, constructor, locales) {
  for (const [tags, load] of locales) {
    const add = (/** @type {{ data: unknown }} */ { data }) => tags.forEach((locale) => constructor.__addLocaleData({ data, locale }));
    define(Intl, { [name]: { __addLocaleData: add } });
    load();
  }
  define(Intl, { [name]: withLocales(constructor, locales.flatMap(([tags]) => tags)) });
}

/**
 * Installs the segmenter of FormatJS for graphemes, which are the same in every locale.
 * @param {any} constructor
 */
export function installSegmenter(constructor) {
  const Segmenter = new Proxy(constructor, {
    construct(target, [, options = {}], subclass) {
      checkSegmenterOptions(options);
      return Reflect.construct(target, ['en', options], subclass);
    },
  });
  define(Intl, { Segmenter });
}
