// The engine is built without ICU. This makes a script that supplies the parts of Unicode and `Intl` that a module's code names.
// The script runs before the module's top level, so its tables are part of the snapshot and cost a request nothing to load.

import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, readdirSync, renameSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { pid, versions } from 'node:process';
import { fileURLToPath } from 'node:url';
import { casingTable, normalizationTable, propertyTable } from './characters.mjs';
import { collationLocale, collationTable } from './collation.mjs';
import { OPTIONAL_WORDS, dateTable } from './dates.mjs';
import { zoneTable } from './zones.mjs';

const HERE = dirname(fileURLToPath(import.meta.url));
const load = createRequire(import.meta.url);

/** Each part, and the code that needs it. */
const PARTS = {
  finalSigma: /\bto(Locale)?LowerCase\b/,
  normalize: /[."]normalize\b|\b(Collator|localeCompare)\b/,
  properties: /\\[pP]\{|\bRegExp\(.*["'][dgimsy]*[uv][dgimsy]*["']\s*\)/,
  stringProperties: /\\p\{(RGI_|Basic_Emoji|Emoji_Keycap)/,
  Intl: /\b(Intl|localeCompare|toLocale(Date|Time)?String)\b/,
  Locale: /\bIntl\??\.Locale\b|\bLocale\b.*\} = Intl\b|\bgetCanonicalLocales\b/,
  PluralRules: /\b(PluralRules|NumberFormat|RelativeTimeFormat|toLocaleString)\b/,
  NumberFormat: /\b(NumberFormat|RelativeTimeFormat|toLocaleString)\b/,
  RelativeTimeFormat: /\bRelativeTimeFormat\b/,
  ListFormat: /\bListFormat\b/,
  Segmenter: /\bSegmenter\b/,
  DateTimeFormat: /\b(DateTimeFormat|toLocale(Date|Time)?String)\b/,
  Collator: /\b(Collator|localeCompare)\b/,
};

/** The constructors that FormatJS supplies, with the names of their exports. Each stands after those that it calls. */
const FORMATJS = { PluralRules: 'PluralRules', NumberFormat: 'NumberFormat', RelativeTimeFormat: 'default', ListFormat: 'default' };

/** @typedef {{ parts: string[], locales: string[][], dateWords: string[], properties: string[] }} Plan */

/** @param {string} folder */
const contents = (folder) => readdirSync(folder).map((name) => readFileSync(join(folder, name), 'utf8'));

/** Texts that take long to make, in files named after everything that they depend on. */
class Cache {
  /** @param {string} folder */
  constructor(folder) {
    this.folder = folder;
    this.version = [versions, contents(HERE)];
  }

  /** @type {(key: unknown[], make: () => string) => string} */
  text(key, make) {
    const file = join(this.folder, createHash('sha256').update(JSON.stringify([this.version, key])).digest('hex'));
    if (existsSync(file)) return readFileSync(file, 'utf8');
    const text = make();
    mkdirSync(this.folder, { recursive: true });
    // Another build may read the file at any time.
    writeFileSync(`${file}.${pid}`, text);
    renameSync(`${file}.${pid}`, file);
    return text;
  }

  /** @type {<A extends unknown[]>(make: (...args: A) => unknown, ...args: A) => string} */
  json(make, ...args) {
    return this.text([make.name, args], () => JSON.stringify(make(...args)));
  }
}

/**
 * The engine parses JSON faster than an object literal.
 * @param {string} json
 */
const parsed = (json) => `JSON.parse(${JSON.stringify(json)})`;

/**
 * Source for a list of `[tags, data]`. Locales with equal data share an entry.
 * @type {(locales: string[][], data: (tag: string) => string) => string}
 */
function perLocale(locales, data) {
  /** @type {Map<string, string[]>} */
  const entries = new Map();
  for (const tags of locales) {
    const source = data(tags[0]);
    entries.set(source, [...(entries.get(source) ?? []), ...tags]);
  }
  return `[${Array.from(entries, ([source, tags]) => `[${JSON.stringify(tags)}, ${source}]`)}]`;
}

/** @type {(name: string, locales: string[][]) => string} */
function formatJsData(name, locales) {
  /** @param {string} tag */
  const fileOf = (tag) => {
    const { language, script, region } = new Intl.Locale(tag).maximize();
    const candidates = [tag, `${language}-${script}-${region}`, `${language}-${script}`, language];
    return candidates.map((candidate) => join(dirname(load.resolve(name)), 'locale-data', `${candidate}.js`)).find(existsSync);
  };
  return perLocale(locales.filter(([tag]) => fileOf(tag)), (tag) => `() => require(${JSON.stringify(fileOf(tag))})`);
}

/**
 * The statements of the script. They use `require`, because a polyfill reads `Intl` when it is loaded.
 * @param {Plan} plan
 * @param {string} sdk
 * @param {Cache} cache
 */
function* statements({ parts, locales, dateWords, properties }, sdk, cache) {
  const has = (/** @type {string} */ part) => parts.includes(part);
  const file = (/** @type {string} */ name) => `require(${JSON.stringify(join(sdk, 'intl', `${name}.js`))})`;
  yield `${file('install')}.installMethods()`;
  if (has('finalSigma')) yield `${file('sigma')}.installFinalSigma(${cache.json(casingTable)})`;
  if (has('normalize')) yield `${file('normalize')}.installNormalize(${parsed(cache.json(normalizationTable))})`;
  if (has('properties')) {
    yield `${file('regexp')}.installPropertyEscapes(${parsed(cache.json(propertyTable, has('stringProperties')))}, ${JSON.stringify(properties)})`;
  }
  if (!has('Intl')) return;
  yield `${file('install')}.installNamespace()`;
  if (has('Locale')) {
    yield `Intl.getCanonicalLocales = require('@formatjs/intl-getcanonicallocales').getCanonicalLocales`;
    yield `require('@formatjs/intl-locale/polyfill-force.js')`;
  }
  for (const [name, exported] of Object.entries(FORMATJS).filter(([name]) => has(name))) {
    const library = `@formatjs/intl-${name.toLowerCase()}`;
    yield `${file('install')}.installFormatJs('${name}', require('${library}').${exported}, ${formatJsData(library, locales)})`;
  }
  // The engine compiles a function at its first call. A call during the build saves each instance that work.
  if (has('NumberFormat')) yield `(1234.5).toLocaleString('en-US', { style: 'currency', currency: 'USD' })`;
  if (has('Segmenter')) yield `${file('install')}.installSegmenter(require('@formatjs/intl-segmenter').Segmenter)`;
  if (has('Collator')) {
    const tables = perLocale(locales, (tag) => parsed(cache.json(collationTable, collationLocale(tag))));
    yield `${file('collator')}.installCollator(${tables})`;
  }
  if (has('DateTimeFormat')) {
    const zones = cache.json(zoneTable, dateWords.includes('timeZone'));
    const tables = perLocale(locales, (tag) => parsed(cache.json(dateTable, tag, dateWords, JSON.parse(zones))));
    yield `${file('dates')}.installDateTimeFormat(${tables}, ${parsed(zones)})`;
  }
}

/**
 * The script for a module, on one line so that it moves no line of the bundle.
 * @param {string} code The module with its packages, after tree shaking.
 * @param {() => string[][]} locales
 * @param {string} sdk The folder of the SDK's sources.
 * @param {string} cacheFolder
 */
export function unicodePolyfills(code, locales, sdk, cacheFolder) {
  const parts = Object.entries(PARTS).filter(([, pattern]) => pattern.test(code)).map(([name]) => name);
  /** @type {Plan} */
  const plan = {
    parts,
    locales: parts.includes('Intl') ? locales() : [],
    dateWords: parts.includes('DateTimeFormat') ? OPTIONAL_WORDS.filter((word) => new RegExp(`\\b${word}\\b`).test(code)) : [],
    properties: [...new Set(Array.from(code.matchAll(/\\p\{([\w=]+)\}/g), ([, name]) => name))].sort(),
  };
  const cache = new Cache(cacheFolder);
  return cache.text([plan, contents(join(sdk, 'intl'))], () => {
    const { outputFiles } = load('esbuild').buildSync({
      stdin: { contents: [...statements(plan, sdk, cache)].join(';\n'), resolveDir: HERE },
      bundle: true,
      format: 'iife',
      charset: 'utf8',
      minifyWhitespace: true,
      legalComments: 'none',
      supported: { 'template-literal': false },
      logLevel: 'silent',
      write: false,
    });
    return outputFiles[0].text.trim();
  });
}
