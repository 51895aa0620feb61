// Corrects `toLowerCase`: the engine does not know that a Greek sigma has another form at the end of a word.

import { define } from './locales.js';

/** @param {{ cased: string, ignorable: string }} classes Character classes for the properties Cased and Case_Ignorable. */
export function installFinalSigma({ cased, ignorable }) {
  const { toLowerCase } = String.prototype;
  const letter = `(?!${ignorable})${cased}`;
  /** @type {RegExp | undefined} */
  let finalSigma;
  define(String.prototype, {
    toLowerCase() {
      const lower = toLowerCase.call(this);
      if (lower === this || !lower.includes('σ')) return lower;
      finalSigma ??= new RegExp(`Σ(?<=${letter}${ignorable}*Σ)(?!${ignorable}*${letter})`, 'gu');
      return toLowerCase.call(String(this).replace(finalSigma, 'ς'));
    },
  });
}
