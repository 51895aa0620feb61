// Chooses the locales of a project. Runs on Node.js, for builds and for tests.

import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const { DateTimeFormat, Locale, NumberFormat } = Intl;

/** A literal with a script or region, anywhere. A bare language such as 'id' is often something else. */
const FULL_TAG = /["'`]([a-z]{2,3}(?:-(?:[A-Z][a-z]{3}|[A-Z]{2}|\d{3})){1,2})["'`]/g;

/** A literal or an array in the place of a locale argument, or assigned to a name such as `locale`. */
const LOCALE_ARGUMENT =
  /(?:Intl\.\w+\(|toLocale\w*String\(|localeCompare\((?:[^(),]|\([^()]*\))*,|locales?\s*[:=])\s*(\[[^\]]*\]|["'`][\w-]+["'`])/gi;

/** @param {string} file */
export const isScript = (file) => /\.[cm]?[jt]sx?$/.test(file);

/** @param {string} tag */
function supported(tag) {
  try {
    return DateTimeFormat.supportedLocalesOf(new Locale(tag).baseName);
  } catch {
    return [];
  }
}

/**
 * The folder of the nearest package.json.
 * @param {string} folder
 * @returns {string | undefined}
 */
export function packageFolder(folder) {
  if (existsSync(join(folder, 'package.json'))) return folder;
  return dirname(folder) === folder ? undefined : packageFolder(dirname(folder));
}

/** @param {string} folder */
function configured(folder) {
  const root = packageFolder(folder);
  if (!root) return [];
  const file = join(root, 'package.json');
  const locales = JSON.parse(readFileSync(file, 'utf8').trim()).numax?.locales ?? [];
  if (!Array.isArray(locales)) throw new RangeError(`${file}: numax.locales must be a list, such as ["de", "pt-BR"]`);
  const unknown = locales.find((tag) => supported(tag).length === 0);
  if (unknown !== undefined) throw new RangeError(`${file}: ${JSON.stringify(unknown)} in numax.locales is not a locale such as "de" or "pt-BR"`);
  return locales;
}

/**
 * The tags that mean the same as this one, such as `de` and `de-DE`.
 * @param {string} tag
 */
function synonyms(tag) {
  const full = new Locale(tag).maximize();
  const meaning = (/** @type {string} */ tag) => `${new Locale(tag).maximize()} ${new NumberFormat(tag).format(1234.5)}`;
  const candidates = [full.language, `${full.language}-${full.region}`, `${full.language}-${full.script}`, full.baseName, tag];
  return [...new Set(candidates)].filter((candidate) => meaning(candidate) === meaning(tag));
}

/**
 * The locales of the project in `folder`, each as a list of synonymous tags.
 * @param {string} folder
 * @param {string[]} files Its own source files.
 */
export function projectLocales(folder, files) {
  const code = files.filter(isScript).map((file) => readFileSync(file, 'utf8')).join('\n');
  const tags = [
    'en-US',
    ...configured(folder),
    ...Array.from(code.matchAll(FULL_TAG), ([, tag]) => tag),
    ...[...code.matchAll(LOCALE_ARGUMENT)].flatMap(([, argument]) => argument.match(/(?<=["'`])[\w-]+(?=["'`])/g) ?? []),
  ];
  const groups = [...new Set(tags)].flatMap(supported).map(synonyms);
  return [...new Map(groups.map((group) => [group.join(), group])).values()];
}
