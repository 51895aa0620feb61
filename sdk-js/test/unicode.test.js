// Compares the SDK's normalisation, collation and date formats with those of Node.js. LOCALES=a,b compares other locales.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { installCollator } from '../src/intl/collator.js';
import { installDateTimeFormat } from '../src/intl/dates.js';
import { installNormalize } from '../src/intl/normalize.js';
import { characters, normalizationTable } from '../tools/unicode/characters.mjs';
import { collationTable } from '../tools/unicode/collation.mjs';
import { dateTable } from '../tools/unicode/dates.mjs';
import { zoneTable } from '../tools/unicode/zones.mjs';

const chosen = process.env.LOCALES?.split(',');

let seed = 1;
const below = (count) => (seed = (seed * 48271) % 0x7fffffff) % count;
const pick = (list) => list[below(list.length)];
const pickEach = (choices) => Object.fromEntries(Object.entries(choices).map(([name, values]) => [name, pick([undefined, ...values])]));
const word = (alphabet) => Array.from({ length: 1 + below(4) }, () => pick(alphabet)).join('');
const assertNone = (differences) => assert.equal(differences.length, 0, `${differences.length} differ:\n${differences.slice(0, 5).join('\n')}`);

/** What `install` puts in the place of a built-in, which is then restored. */
function polyfill(object, name, install) {
  const original = object[name];
  install();
  const installed = object[name];
  object[name] = original;
  return installed;
}

test('normalize', () => {
  const table = normalizationTable();
  const normalize = polyfill(String.prototype, 'normalize', () => installNormalize(table));
  const changing = [...Object.keys({ ...table.canonical, ...table.compatible }), ...characters(0xac00, 0xacff)];
  const parts = [...changing.join('').normalize('NFD'), ...Object.keys(table.classes), '\ud800'];
  const texts = [...changing, ...Array.from({ length: 10000 }, () => pick(changing) + word(parts))];
  for (const form of ['NFC', 'NFD', 'NFKC', 'NFKD']) assertNone(texts.filter((text) => normalize.call(text, form) !== text.normalize(form)));
});

const ALPHABETS = [
  'aAäÄåÅæÆeEéè', 'oOöøØœŒeő', 'sSßẞšşzZ', 'cChHčszdy', 'iIıİlLłñnđdðþ', '0019 a-._$²½', 'fiﬁＦ™tm', 'еЕёийЙґгі', 'αάΑσςΣ', 'かがカガーあぁ中文東',
  '한글가각', '𠮷吉𓆏𐐀𐐨𝐚a', 'اأآبةت', 'เกแขา่', '😀👍🏽\u200d\ufe0f\ue000a',
].map((letters) => [...letters]);

for (const locale of chosen ?? ['en', 'da']) {
  test(`collation in ${locale}`, () => {
    const Collator = polyfill(Intl, 'Collator', () => installCollator([[[locale], collationTable(locale)]]));
    const differences = [];
    for (let round = 0; round < 300; round++) {
      const options = round % 2 ? {} : pickEach({ sensitivity: ['base', 'accent', 'case'], numeric: [true], caseFirst: ['upper'], ignorePunctuation: [true] });
      const [ours, theirs, alphabet] = [new Collator(locale, options), new Intl.Collator(locale, options), pick(ALPHABETS)];
      // Neighbours in a sorted list differ least.
      const words = Array.from({ length: 100 }, () => word(alphabet)).sort(theirs.compare);
      for (const [i, next] of words.slice(1).entries()) {
        if (ours.compare(words[i], next) !== theirs.compare(words[i], next)) differences.push(JSON.stringify([words[i], next, options]));
      }
    }
    assertNone(differences);
  });
}

const [NUMBER, NAME, STYLE] = [['numeric', '2-digit'], ['narrow', 'short', 'long'], ['full', 'long', 'medium', 'short']];

function dateOptions() {
  const options = pickEach({ hour12: [true, false] });
  if (below(5) === 0) return { ...options, ...pickEach({ dateStyle: STYLE, timeStyle: STYLE }) };
  const date = pick([[], ['month'], ['year', 'month'], ['month', 'day'], ['year', 'month', 'day']]);
  const time = pick([[], ['hour'], ['hour', 'minute'], ['hour', 'minute', 'second']]);
  for (const field of [...date, ...time]) options[field] = pick(field === 'month' ? [...NUMBER, ...NAME] : NUMBER);
  return { ...options, ...pickEach({ weekday: NAME, timeZoneName: ['short', 'long'] }) };
}

for (const locale of chosen ?? ['de', 'ja']) {
  test(`dates in ${locale}`, () => {
    const zones = zoneTable(false);
    const table = dateTable(locale, ['weekday', 'timeZoneName', 'timeStyle', 'hour12'], zones);
    const DateTimeFormat = polyfill(Intl, 'DateTimeFormat', () => installDateTimeFormat([[[locale], table]], zones));
    const differences = [];
    for (let round = 0; round < 600; round++) {
      const [options, time] = [{ ...dateOptions(), timeZone: 'UTC' }, below(2e9) * 1000];
      const [ours, theirs] = [DateTimeFormat, Intl.DateTimeFormat].map((Format) => new Format(locale, options).format(time));
      if (ours !== theirs) differences.push(JSON.stringify([ours, theirs, options]));
    }
    assertNone(differences);
  });
}
