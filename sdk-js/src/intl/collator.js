// `Intl.Collator`: the comparison by levels of Unicode Technical Standard 10, with weights that the build derives from Node.js.

import { checkCollatorOptions, choice, define, unsupported, withLocales } from './locales.js';

/** @import { CollationTable, Options, Weights } from './types.js' */
/** @typedef {CollationTable & { weights: Map<string, Weights[]> }} Table */

/** Sort keys that a collator keeps, counted in code units. */
const MAX_CACHED = 1 << 20;

/** Characters outside the table, such as those for private use, follow it in the order of their code points. */
const UNLISTED = 1 << 20;

/** A plain letter has the secondary and tertiary weight 1. This makes the weights before it positive too. */
const BIAS = 128;

/** In Japanese, the derived weights of these sequences are wrong. */
const REPEATED_VOICED_KANA = /[\u3099\u309a][ゝヽ]/;

/** @type {Map<string, Table>} */
const tables = new Map();

/** @type {(table: Table, unit: string) => Weights[]} */
function weightsOf({ order, others, weights }, unit) {
  let found = weights.get(unit);
  if (found) return found;
  const line = others.indexOf(`\n${unit}\t`);
  const start = line + unit.length + 2;
  const position = line < 0 && unit.isWellFormed() ? order.indexOf(unit, 1) : -1;
  const primary = position > 0 ? position : UNLISTED + (unit.codePointAt(0) ?? 0);
  found = /** @type {Weights[]} */ (line < 0 ? [[primary, 1, 1, 0]] : JSON.parse(others.slice(start, others.indexOf('\n', start))));
  weights.set(unit, found);
  return found;
}

/** @type {(text: string, at: number, candidates: string[]) => string | undefined} */
const contractionAt = (text, at, candidates) => candidates.find((unit) => text.startsWith(unit, at));

/** @type {(text: string, contractions: CollationTable['contractions']) => string[]} */
function split(text, contractions) {
  const units = [];
  for (let i = 0; i < text.length; ) {
    let unit = text[i];
    if (unit >= '\ud800') unit = String.fromCodePoint(text.codePointAt(i) ?? 0);
    if (text[i] in contractions) unit = contractionAt(text, i, contractions[text[i]]) ?? unit;
    units.push(unit);
    i += unit.length;
  }
  return units;
}

/**
 * Weighs each run of digits as its length and its digits, without leading zeros.
 * @type {(table: Table, units: string[]) => Weights[]}
 */
function numericWeights(table, units) {
  const primaryOf = (/** @type {string} */ digit) => weightsOf(table, digit)[0][0];
  const zero = primaryOf('0');
  /** @type {Weights[]} */
  const output = [];
  for (let i = 0; i < units.length; ) {
    let end = i;
    while (end < units.length && table.digits.includes(units[end])) end++;
    if (end === i) {
      output.push(...weightsOf(table, units[i++]));
      continue;
    }
    while (i < end - 1 && primaryOf(units[i]) === zero) i++;
    output.push([zero, 1, 1, 0], [zero + end - i, 1, 1, 0]);
    while (i < end) output.push([primaryOf(units[i++]), 1, 1, 0]);
  }
  return output;
}

class Collator {
  #table;
  #options;
  /** @type {Map<string, string>} */
  #keys = new Map();
  #cached = 0;
  /** The encoded levels of each character or contraction seen. @type {Record<string, string[]>} */
  #levels = Object.create(null);

  /**
   * @param {string} locale
   * @param {Options} options
   */
  constructor(locale, options = {}) {
    checkCollatorOptions(options);
    this.#table = /** @type {Table} */ (tables.get(locale));
    const { defaults } = this.#table;
    this.#options = {
      ...defaults,
      locale,
      sensitivity: choice(options, 'sensitivity', ['base', 'accent', 'case', 'variant']) ?? 'variant',
      ignorePunctuation: Boolean(options.ignorePunctuation ?? defaults.ignorePunctuation),
      numeric: Boolean(options.numeric),
      caseFirst: choice(options, 'caseFirst', ['upper', 'lower', 'false']) ?? defaults.caseFirst,
    };
  }

  /** @type {(a: unknown, b: unknown) => number} */
  compare = (a, b) => {
    const left = this.#key(`${a}`);
    const right = this.#key(`${b}`);
    return left < right ? -1 : Number(left > right);
  };

  resolvedOptions() {
    return { ...this.#options };
  }

  /** @param {string} text */
  #key(text) {
    let key = this.#keys.get(text);
    if (key !== undefined) return key;
    if (this.#cached > MAX_CACHED) [this.#keys, this.#cached] = [new Map(), 0];
    key = this.#makeKey(text);
    this.#keys.set(text, key);
    this.#cached += key.length + text.length;
    return key;
  }

  /**
   * A string that compares as the weights do: level by level, with a zero between the levels.
   * @param {string} text
   */
  #makeKey(text) {
    const { locale, sensitivity, numeric, ignorePunctuation } = this.#options;
    const decomposed = text.normalize('NFD');
    if (locale.startsWith('ja') && REPEATED_VOICED_KANA.test(decomposed)) throw unsupported('sorting an iteration mark after a voiced kana');
    const units = split(decomposed, this.#table.contractions);
    const levels = numeric || ignorePunctuation ? this.#encode(this.#weigh(units)) : this.#concatenate(units);
    const { 0: letters, 2: cases, 3: variants } = levels;
    const accents = this.#table.backwards ? levels[1].split('').reverse().join('') : levels[1];
    if (sensitivity === 'variant') return `${letters}\0${accents}\0${variants}`;
    return sensitivity === 'base' ? letters : `${letters}\0${sensitivity === 'accent' ? accents : cases}`;
  }

  /**
   * The levels of units whose weights do not depend on their neighbours.
   * @param {string[]} units
   */
  #concatenate(units) {
    const all = ['', '', '', ''];
    for (let i = 0; i < units.length; i++) {
      const levels = (this.#levels[units[i]] ??= this.#encode(weightsOf(this.#table, units[i])));
      for (let level = 0; level < all.length; level++) all[level] += levels[level];
    }
    return all;
  }

  /** @param {string[]} units */
  #weigh(units) {
    const table = this.#table;
    const all = this.#options.numeric ? numericWeights(table, units) : units.flatMap((unit) => weightsOf(table, unit));
    if (!this.#options.ignorePunctuation) return all;
    let isKept = true;
    // An accent goes with the character before it.
    return all.filter(([primary]) => (isKept = primary === 0 ? isKept : primary >= table.firstSymbol));
  }

  /**
   * One string for each level.
   * @param {Weights[]} all
   */
  #encode(all) {
    const { caseFirst } = this.#options;
    const unit = String.fromCharCode;
    let [letters, accents, cases, variants] = ['', '', '', ''];
    for (const { 0: primary, 1: secondary, 2: tertiary, 3: letterCase } of all) {
      const caseWeight = unit(caseFirst === 'upper' ? 3 - letterCase : 1 + letterCase);
      if (primary > 0) {
        letters += unit(1 + (primary >> 16), primary & 0xffff);
        cases += caseWeight;
      }
      accents += unit(BIAS + secondary);
      variants += (caseFirst === 'false' ? '' : caseWeight) + unit(BIAS + tertiary);
    }
    return [letters, accents, cases, variants];
  }
}

/** @param {[tags: string[], table: CollationTable][]} locales */
export function installCollator(locales) {
  for (const [tags, data] of locales) {
    const table = { ...data, weights: new Map() };
    // Looked up once during the build, and not in each instance.
    for (let code = 0x20; code < 0x7f; code++) weightsOf(table, String.fromCharCode(code));
    for (const tag of tags) tables.set(tag, table);
  }
  define(Intl, { Collator: withLocales(Collator, [...tables.keys()]) });
}
