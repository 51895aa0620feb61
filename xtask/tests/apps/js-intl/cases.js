// Unicode and Intl. sdk-js/test/crypto-intl.test.js checks that Node.js gives the same results.

const NOON = new Date(Date.UTC(2024, 6, 5, 12, 0, 0, 250));
const atTopLevel = { euros: new Intl.NumberFormat('de-DE', { style: 'currency', currency: 'EUR' }), word: /\p{Lu}\p{Ll}+/gu };

/** Hides a locale from the build, as one from a request is hidden. */
const late = (tag) => tag.toUpperCase();
const clock = (time, timeZone) => new Date(time).toLocaleTimeString('en-GB', { timeZone });

export const cases = {
  normalize: () => ['NFC', 'NFD', 'NFKC', 'NFKD'].map((form) => 'éﬁ한'.normalize(form).length),
  slug: () => 'Crème Brûlée, São Paulo!'.normalize('NFD').replace(/\p{Diacritic}/gu, '').replace(/[^\p{L}\p{N}]+/gu, '-'),
  properties: () => [/^\p{L}+$/u.test('grün'), /\P{L}/u.test('grün'), /[\P{L}ü]/u.exec('grün')[0], /\p{Lu}/iu.test('é'), /\p{sc=Han}/u.test('𠮷')],
  'properties-dynamic': () => ['Greek', 'Cyrillic'].map((script) => new RegExp(`\\p{Script=${script}}+`, 'u').exec('a βγ жз')[0]),
  'properties-sets': () => ['aBÇ'.match(/[\p{L}--\p{ASCII}]/gv), 'a👍🏽🇩🇪'.match(/\p{RGI_Emoji}/gv)],
  'properties-methods': () => [[...'Åse Øst'.matchAll(atTopLevel.word)], 'a—b'.split(/\p{P}/u), 'a😀'.search(/\p{Emoji_Presentation}/u)],
  'regexp-identity'() {
    class Special extends RegExp {}
    const copy = new RegExp(atTopLevel.word, 'u');
    return [`${copy}`, copy.test('Åse'), /a/.constructor === RegExp, copy instanceof RegExp, new Special('\\p{L}', 'u') instanceof Special];
  },
  casing: () => ['ΟΔΟΣ ΣΑΣ.'.toLowerCase(), 'Iİ'.toLocaleLowerCase('tr'), 'iı'.toLocaleUpperCase('tr')],
  graphemes: () => Array.from(new Intl.Segmenter().segment('e\u0301👩‍👩‍👧🇩🇪'), ({ segment }) => segment.length),
  numbers: () => [new Intl.NumberFormat('en-US').format(1234.5), (1e6).toLocaleString(), (10n ** 20n).toLocaleString('de'), [1e3, 0.5].toLocaleString('de')],
  money: () => [(1234.5).toLocaleString('en-US', { style: 'currency', currency: 'USD' }), atTopLevel.euros.format(-1234.565)],
  'number-styles': () =>
    [{ style: 'percent' }, { notation: 'compact' }, { style: 'unit', unit: 'liter', unitDisplay: 'long' }].map((options) => Intl.NumberFormat('en', options).format(1234)),
  plurals: () => [1, 2, 3, 11].map((n) => new Intl.PluralRules('en', { type: 'ordinal' }).select(n)),
  relative: () => [-1, 3].map((days) => new Intl.RelativeTimeFormat('de', { numeric: 'auto' }).format(days, 'day')),
  list: () => new Intl.ListFormat('en-GB').format(['a', 'b', 'c']),
  dates: () => [NOON.toLocaleString(), NOON.toLocaleDateString('de-DE'), NOON.toLocaleString('default', { month: 'long' }), new Date(NaN).toLocaleString()],
  'date-styles': () => new Intl.DateTimeFormat('de', { dateStyle: 'full', timeStyle: 'full', timeZone: 'Europe/Berlin' }).format(NOON),
  'date-parts': () => new Intl.DateTimeFormat('en', { weekday: 'long', month: 'short', day: 'numeric' }).formatToParts(NOON).map(Object.values),
  now: () => Math.abs(Intl.DateTimeFormat('en', { year: 'numeric' }).format() - new Date().getFullYear()) <= 1,
  zones: () => ['Asia/Tokyo', 'asia/kathmandu', 'America/St_Johns', 'Etc/GMT+5'].map((zone) => clock(NOON, zone)),
  'zone-transitions': () => ['2024-03-10T06:59:59Z', '2024-03-10T07:00Z', '1974-02-01', '9999-07-01'].map((time) => clock(time, 'America/New_York')),
  'zone-names': () => [NOON, new Date(0)].map((date) => date.toLocaleTimeString('en', { timeStyle: 'long', timeZone: 'America/Los_Angeles' })),
  'former-zone-names': () => ['1975', '1971'].map((year) => new Date(year).toLocaleTimeString('en', { timeStyle: 'full', timeZone: 'Asia/Dhaka' })),
  defaults: () => [Intl.DateTimeFormat().resolvedOptions().timeZone, Intl.NumberFormat().resolvedOptions().locale],
  sort: () => ['Zoo', 'äpfel', 'bar'].sort((a, b) => a.localeCompare(b, 'de')),
  'sort-configured': () => ['Zoo', 'äpfel', 'bar'].sort(new Intl.Collator(late('sv')).compare),
  'sort-options': () => ['a'.localeCompare('B'), 'a10'.localeCompare('a9', undefined, { numeric: true }), 'ß'.localeCompare('SS', 'de', { sensitivity: 'base' })],
  'sort-scripts': () => ['𠮷', '𓆏', 'я', 'a', '😀', '_'].sort(new Intl.Collator().compare),
  tags: () => [new Intl.Locale('de').maximize(), Intl.getCanonicalLocales(late('en-gb')), (0.5).toLocaleString(new Intl.Locale('de'))],
  negotiation: () => [Intl.NumberFormat.supportedLocalesOf(['fi', 'de'].map(late)), (0.5).toLocaleString(Array.of('fi', 'en'))],
  'no-locale': () => (1).toLocaleString(late('fi')),
  'no-region': () => NOON.toLocaleDateString(late('en-au')),
  'no-zone': () => clock(NOON, 'Mars/Olympus'),
  'no-calendar': () => NOON.toLocaleDateString('en', { calendar: 'hebrew' }),
  'no-extension': () => 'a'.localeCompare('b', 'de-u-co-phonebk'),
  'no-range': () => new Intl.DateTimeFormat().formatRange(0, NOON),
  'no-words': () => new Intl.Segmenter('en', { granularity: 'word' }),
  'no-display-names': () => typeof Intl.DisplayNames,
};

export default {
  fetch(request) {
    try {
      const result = cases[new URL(request.url).pathname.slice('/case/'.length)]();
      // Versions of ICU differ in their kinds of space.
      return new Response([result].flat().join(' | ').replace(/\s/g, ' '));
    } catch (error) {
      return new Response(`${error.name}: ${error.message}`);
    }
  },
};
