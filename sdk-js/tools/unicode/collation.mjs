// Derives collation weights from the `Intl.Collator` of Node.js, which can only compare.
//
// All characters are sorted. One that starts a new letter gets a primary weight. Every other one is spelled with those letters,
// an accent and a case variant, each found by binary search: ß as "ss", ø as "o" with a stroke.

import { characters, isHangulSyllable } from './characters.mjs';

/** @import { CollationTable, Weights } from '../../src/intl/types.js' */
/** @typedef {(a: string, b: string) => number} Compare */
/** @typedef {{ parts: string[], choices: string[][], weights: Weights[] }} Spelling Letters and accents, with the variants of each. */

/** The ranges in which Unicode assigns characters. */
const RANGES = [[0, 0x3ffff], [0xe0000, 0xe01ef]];

/** Sorts after every character. */
const LAST = '\uffff';

/** Has no weight, but prevents a contraction. */
const JOINER = '\u034f';

/** Room between two secondary or tertiary weights, for characters that sort between them. */
const STEP = 64;

/** U+FDFA expands to 18 letters. */
const MAX_EXPANSION = 20;

/** Alphabets whose letters contract in some locale: Latin, Cyrillic, Arabic, the Indic scripts, Thai, Lao, Myanmar, Khmer, kana. */
const ALPHABETS = [
  [0x41, 0x7a], [0x410, 0x45f], [0x621, 0x6d5],
  ...Array.from({ length: 12 }, (_, i) => [0x900 + i * 0x80, 0x97f + i * 0x80]),
  [0x1000, 0x104f], [0x1780, 0x17dd], [0x3041, 0x30fe],
];

/** @type {(all: string[], compare: Compare) => string[]} */
function findContractions(all, compare) {
  /** @type {(start: string, next: string) => boolean} */
  const contracts = (start, next) => compare(start + next, start + JOINER + next) !== 0;
  const found = ['l·', 'L·', ...all.map((c) => c.normalize('NFD')), 'dz\u030c', 'Dz\u030c', 'DZ\u030c'].filter(
    (text) => [...text].length > 1 && compare(text, [...text].join(JOINER)) !== 0,
  );
  for (const [first, last] of ALPHABETS) {
    const letters = characters(first, last).map((c) => c.normalize('NFD'));
    const extended = (/** @type {string} */ start) => letters.filter((next) => contracts(start, next)).map((next) => start + next);
    const pairs = letters.flatMap(extended);
    found.push(...pairs);
    if (last > 0x7f) continue;
    // Hungarian has "dzs", and doubles "cs" as "ccs".
    const longer = [...pairs, ...pairs.flatMap(extended)];
    const doubled = longer.flatMap((rest) => letters.filter((start) => contracts(start, rest)).map((start) => start + rest));
    // Danish "aaa" is no unit, but "aa" and a letter that may take an accent.
    found.push(...longer, ...doubled.filter((unit) => !pairs.includes(unit.slice(0, 2))));
  }
  return [...new Set(found)].sort((a, b) => b.length - a.length);
}

/**
 * Splits a sorted list into runs of equal elements.
 * @type {(sorted: string[], compare: Compare) => string[][]}
 */
function runs(sorted, compare) {
  /** @type {string[][]} */
  const all = [];
  for (const [i, unit] of sorted.entries()) {
    if (i === 0 || compare(sorted[i - 1], unit) !== 0) all.push([]);
    all[all.length - 1].push(unit);
  }
  return all;
}

/**
 * The last index at which `holds` is true, or -1. It must be true for a prefix of the list.
 * @template T
 * @param {T[]} list
 * @param {(element: T) => boolean} holds
 */
function lastWhere(list, holds) {
  let [low, high] = [-1, list.length];
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    if (holds(list[middle])) low = middle;
    else high = middle;
  }
  return low;
}

/** @param {string[]} parts */
const text = (parts) => parts.join(JOINER);

class Alphabet {
  /**
   * Each letter's primary weight, and its unaccented variants in order.
   * @type {{ primary: number, variants: string[] }[]}
   */
  letters = [];
  /** Index 0 is no primary weight. */
  order = '\0';

  /**
   * @param {(sensitivity: Intl.CollatorOptions['sensitivity']) => Compare} comparison
   * @param {string[]} units
   */
  constructor(comparison, units) {
    this.byLetter = comparison('base');
    this.byAccent = comparison('accent');
    this.byCase = comparison('case');
    this.byVariant = comparison('variant');
    this.groups = runs(units.sort(this.byVariant), this.byLetter);
    this.accents = runs(this.groups[0], this.byAccent).slice(1).map(([accent]) => accent);
    for (const group of this.groups.slice(1)) {
      const previous = this.letters.at(-1)?.variants[0];
      if (previous && this.byLetter(group[0], previous + LAST) < 0) continue;
      // In pinyin, letters with tone marks come before the plain one.
      const accented = runs(group, this.byAccent);
      const plain = accented.find((run) => run.some((unit) => /^[a-z]$/.test(unit))) ?? accented[0];
      this.letters.push({ primary: this.order.length, variants: runs(plain, this.byVariant).map(([variant]) => variant) });
      this.order += [...plain[0]].length === 1 ? plain[0] : '\0';
    }
  }

  /** @param {string} unit */
  spell(unit) {
    const letters = [];
    for (let text = ''; this.byLetter(text, unit) < 0 && letters.length < MAX_EXPANSION; ) {
      const letter = this.letters[Math.max(0, lastWhere(this.letters, ({ variants }) => this.byLetter(text + variants[0], unit) <= 0))];
      letters.push(letter);
      text += letter.variants[0] + JOINER;
    }
    return letters;
  }

  /**
   * @param {string} unit
   * @param {Alphabet['letters']} letters Its spelling.
   * @param {number} accentRank Its rank among the units with this spelling.
   * @param {number} variantRank Its rank among those that also have the same accents.
   */
  weigh(unit, letters, accentRank, variantRank) {
    const spelling = {
      parts: letters.map(({ variants }) => variants[0]),
      choices: letters.map(({ variants }) => variants),
      weights: letters.map(({ primary }) => /** @type {Weights} */ ([primary, 1, 1, 0])),
    };
    this.#addAccents(unit, spelling, Math.min(accentRank + 1, STEP - 1));
    this.#addCases(unit, spelling);
    this.#addVariants(unit, spelling, Math.min(variantRank + 1, STEP - 1));
    return spelling.weights;
  }

  /**
   * Inserts accents from left to right, for as long as the spelling does not pass the unit.
   * @type {(unit: string, spelling: Spelling, rank: number) => void}
   */
  #addAccents(unit, { parts, choices, weights }, rank) {
    if (this.byAccent(text(parts), unit) > 0) weights[0][1] += rank - STEP;
    for (let at = Math.min(1, parts.length); at <= parts.length && this.byAccent(text(parts), unit) < 0; at++) {
      const index = lastWhere(this.accents, (accent) => this.byAccent(text(parts.toSpliced(at, 0, accent)), unit) <= 0);
      if (index < 0 && at < parts.length) continue;
      if (at > 0 && (index < 0 || index === this.accents.length - 1)) {
        // No accent explains the difference, so it lies in the part before, as between ð and d.
        weights[at - 1][1] += rank;
        return;
      }
      parts.splice(at, 0, this.accents[index]);
      choices.splice(at, 0, []);
      weights.splice(at, 0, [0, 1 + (index + 1) * STEP, 1, 0]);
    }
  }

  /** @type {(unit: string, spelling: Spelling) => void} */
  #addCases(unit, { parts, choices, weights }) {
    const cased = [...parts];
    for (const [at, variants] of choices.entries()) {
      const cases = runs(variants.toSorted(this.byCase), this.byCase).map(([variant]) => variant);
      weights[at][3] = Math.max(0, lastWhere(cases, (variant) => this.byCase(text(cased.with(at, variant)), unit) <= 0));
      cased[at] = cases[weights[at][3]] ?? cased[at];
    }
  }

  /** @type {(unit: string, spelling: Spelling, rank: number) => void} */
  #addVariants(unit, { parts, choices, weights }, rank) {
    if (this.byAccent(text(parts), unit) !== 0) {
      weights[0][2] += rank;
      return;
    }
    for (const [at, variants] of choices.entries()) {
      const index = Math.max(0, lastWhere(variants, (variant) => this.byVariant(text(parts.with(at, variant)), unit) <= 0));
      parts[at] = variants[index] ?? parts[at];
      weights[at][2] += index * STEP;
    }
    const difference = this.byVariant(unit, text(parts));
    if (difference !== 0 && weights.length > 0) weights[weights.length - 1][2] += difference > 0 ? rank : rank - STEP;
  }
}

/**
 * The locale whose table also serves `tag`. A region changes the default order only in two cases.
 * @param {string} tag
 */
export function collationLocale(tag) {
  const { language, script, region } = new Intl.Locale(tag).maximize();
  if (['fr-CA', 'fa-AF'].includes(`${language}-${region}`)) return `${language}-${region}`;
  return new Intl.Locale(`${language}-${script}`).minimize().baseName;
}

/**
 * @param {string} locale
 * @returns {CollationTable}
 */
export function collationTable(locale) {
  // Canadian French is French with accents compared from the end. The searches need them from the start.
  const backwards = new Intl.Collator(locale).compare('côte', 'coté') < 0 && locale.startsWith('fr');
  /** @type {(sensitivity: Intl.CollatorOptions['sensitivity'], ignorePunctuation?: boolean) => Compare} */
  const comparison = (sensitivity, ignorePunctuation = false) =>
    new Intl.Collator(backwards ? 'fr' : locale, { sensitivity, ignorePunctuation, caseFirst: 'false' }).compare;
  const all = RANGES.flatMap(([first, last]) => characters(first, last)).filter((c) => !isHangulSyllable(c));
  const sequences = findContractions(all, comparison('variant'));
  const alphabet = new Alphabet(comparison, [...all.filter((c) => c.normalize('NFD') === c), ...sequences]);
  const inOrder = new Set(alphabet.order.replaceAll('\0', ''));
  let others = '\n';
  for (const group of alphabet.groups.filter((group) => group.some((unit) => !inOrder.has(unit)))) {
    const letters = alphabet.spell(group[0]);
    for (const [accentRank, accented] of runs(group, alphabet.byAccent).entries()) {
      for (const [variantRank, equal] of runs(accented, alphabet.byVariant).entries()) {
        const weights = JSON.stringify(alphabet.weigh(equal[0], letters, accentRank, variantRank));
        for (const unit of equal) if (!inOrder.has(unit)) others += `${unit}\t${weights}\n`;
      }
    }
  }
  /** @type {CollationTable['contractions']} */
  const contractions = {};
  for (const sequence of sequences) (contractions[sequence[0]] ??= []).push(sequence);
  const ignoring = comparison('base', true);
  const firstSymbol = alphabet.letters.find(({ variants }) => ignoring(variants[0], '') !== 0)?.primary ?? 0;
  const defaults = { ...new Intl.Collator(locale).resolvedOptions(), locale: '' };
  const digits = all.filter((c) => /\p{Nd}/u.test(c)).join('');
  return { order: alphabet.order, others, contractions, digits, firstSymbol, backwards, defaults };
}
