// `String.prototype.normalize` (Unicode Standard Annex 15).

import { choice, define } from './locales.js';

/** @import { NormalizationTable } from './types.js' */

/** Hangul syllables are computed from their leading consonant, vowel and optional trailing consonant. */
const [SYLLABLE, LEADING, VOWEL, TRAILING] = [0xac00, 0x1100, 0x1161, 0x11a7];
const [LEADINGS, VOWELS, TRAILINGS] = [19, 21, 28];
const SYLLABLES = LEADINGS * VOWELS * TRAILINGS;

/** ASCII is in every form already, but its last character may combine with what follows. */
const NON_ASCII = /[ -~]?[\x80-\uffff]+/g;

/** @type {(index: number, count: number) => boolean} */
const within = (index, count) => index >= 0 && index < count;

/** @param {string} character */
function decomposeHangul(character) {
  const index = character.charCodeAt(0) - SYLLABLE;
  if (!within(index, SYLLABLES)) return character;
  const [pair, trailing] = [Math.floor(index / TRAILINGS), index % TRAILINGS];
  const start = String.fromCharCode(LEADING + Math.floor(pair / VOWELS), VOWEL + (pair % VOWELS));
  return trailing ? start + String.fromCharCode(TRAILING + trailing) : start;
}

/** @type {(first: number, second: number) => string | undefined} */
function composeHangul(first, second) {
  if (within(first - LEADING, LEADINGS) && within(second - VOWEL, VOWELS)) {
    return String.fromCharCode(SYLLABLE + ((first - LEADING) * VOWELS + second - VOWEL) * TRAILINGS);
  }
  const isOpen = within(first - SYLLABLE, SYLLABLES) && (first - SYLLABLE) % TRAILINGS === 0;
  return isOpen && within(second - TRAILING - 1, TRAILINGS - 1) ? String.fromCharCode(first + second - TRAILING) : undefined;
}

/** @type {(table: NormalizationTable, text: string, isCompatible: boolean) => string[]} */
function decompose({ canonical, compatible, classes }, text, isCompatible) {
  const [output, marks] = /** @type {string[][]} */ ([[], []]);
  const flushMarks = () => marks.splice(0).sort((a, b) => classes[a] - classes[b]).forEach((mark) => output.push(mark));
  for (const character of text) {
    for (const part of (isCompatible && compatible[character]) || canonical[character] || decomposeHangul(character)) {
      if (!classes[part] && marks.length > 0) flushMarks();
      (classes[part] ? marks : output).push(part);
    }
  }
  flushMarks();
  return output;
}

/** @type {(table: NormalizationTable, characters: string[]) => string[]} */
function compose({ composed, classes }, characters) {
  /** @type {string[]} */
  const output = [];
  let starter = -1;
  for (const next of characters) {
    const [base, last] = [output[starter], output.length - 1];
    const isReachable = starter >= 0 && (starter === last || classes[output[last]] < classes[next]);
    const composite = isReachable && (composed[base + next] ?? composeHangul(base.charCodeAt(0), next.charCodeAt(0)));
    if (composite) {
      output[starter] = composite;
    } else {
      if (!classes[next]) starter = output.length;
      output.push(next);
    }
  }
  return output;
}

/** @param {NormalizationTable} table */
export function installNormalize(table) {
  define(String.prototype, {
    normalize(form = 'NFC') {
      choice({ form }, 'form', ['NFC', 'NFD', 'NFKC', 'NFKD']);
      return String(this).replace(NON_ASCII, (text) => {
        const characters = decompose(table, text, form.includes('K'));
        return (form.endsWith('C') ? compose(table, characters) : characters).join('');
      });
    },
  });
}
