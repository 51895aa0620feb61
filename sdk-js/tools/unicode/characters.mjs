// Tables of characters: normalisation from Node.js, and properties from the packages that Babel uses.

import { createRequire } from 'node:module';

/** @import { NormalizationTable, PropertyTable } from '../../src/intl/types.js' */

const load = createRequire(import.meta.url);

/**
 * The assigned characters of a range, without surrogates and private use.
 * @type {(first: number, last: number) => string[]}
 */
export const characters = (first, last) =>
  Array.from({ length: last - first + 1 }, (_, i) => String.fromCodePoint(first + i)).filter((c) => !/[\p{Cn}\p{Cs}\p{Co}]/u.test(c));

/** @param {string} character */
export const isHangulSyllable = (character) => character >= '\uac00' && character <= '\ud7a3';

/** @returns {NormalizationTable} */
export function normalizationTable() {
  /** @type {NormalizationTable} */
  const table = { canonical: {}, compatible: {}, composed: {}, classes: {} };
  /** @type {(a: string, b: string) => boolean} */
  const isReordered = (a, b) => (a + b).normalize('NFD') !== a + b;
  const marks = [];
  for (const character of characters(0x80, 0x2ffff).filter((c) => !isHangulSyllable(c))) {
    const [canonical, compatible] = [character.normalize('NFD'), character.normalize('NFKD')];
    if (compatible !== canonical) table.compatible[character] = compatible;
    if (canonical === character) {
      // U+0334 has the lowest combining class, and U+0345 the highest.
      if (isReordered(character, '\u0334') || isReordered('\u0345', character)) marks.push(character);
      continue;
    }
    table.canonical[character] = canonical;
    const parts = [...canonical];
    if (canonical.normalize('NFC') === character) table.composed[parts.slice(0, -1).join('').normalize('NFC') + parts.at(-1)] = character;
  }
  marks.sort((a, b) => Number(isReordered(a, b)) - Number(isReordered(b, a)));
  let rank = 1;
  for (const [i, mark] of marks.entries()) table.classes[mark] = i > 0 && isReordered(mark, marks[i - 1]) ? ++rank : rank;
  return table;
}

/**
 * `characters.data` holds the code points at which membership changes.
 * @type {(property: string, value: string) => { characters: { data: number[], toString(options: object): string }, strings?: string[] }}
 */
const members = (property, value) => load(`regenerate-unicode-properties/${property}/${value}.js`);

/**
 * @param {boolean} withStrings Whether to include the properties of strings, which are large.
 * @returns {PropertyTable}
 */
export function propertyTable(withStrings) {
  const aliases = load('unicode-property-aliases-ecmascript');
  const valueAliases = load('unicode-match-property-value-ecmascript/data/mappings.js');
  /** @type {PropertyTable} */
  const table = { names: Object.fromEntries(aliases), values: {}, sets: [], strings: {} };
  for (const [property, values] of load('regenerate-unicode-properties')) {
    if (property === 'Property_of_Strings' && !withStrings) continue;
    const indices = (table.values[valueAliases.has(property) ? property : ''] ??= {});
    for (const value of values) {
      const { characters: { data }, strings } = members(property, value);
      indices[value] = table.sets.push(JSON.stringify(data.map((point, i) => point - (data[i - 1] ?? 0)))) - 1;
      if (strings) table.strings[indices[value]] = strings.join('|');
    }
    for (const [alias, value] of valueAliases.get(property) ?? aliases) indices[alias] ??= indices[value];
  }
  return table;
}

export function casingTable() {
  const [cased, ignorable] = ['Cased', 'Case_Ignorable'].map((name) => members('Binary_Property', name).characters.toString({ hasUnicodeFlag: true }));
  return { cased, ignorable };
}
