// Time zones: transitions from the IANA database as moment-timezone packages it, and their names from Node.js.

import { createRequire } from 'node:module';

/** @import { ZoneTable } from '../../src/intl/types.js' */

/** In seconds: before the first transition of any zone, and from when the SDK repeats earlier years. */
const START = Date.UTC(1800, 0) / 1000;
const END = Date.UTC(2100, 0, 2) / 1000;

/**
 * Divides a zone's history into spans with one offset and one name. A name can change without a transition, as all do in 1970.
 * @param {string} timeZone
 * @param {{ offsets: number[], untils: number[] }} zone
 * @returns {Generator<{ label: string, end: number }>} The label starts with the offset. Times are in seconds.
 */
function* spans(timeZone, { offsets, untils }) {
  const { format } = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'long', year: 'numeric' });
  const nameAt = (/** @type {number} */ seconds) => format(seconds * 1000).replace(/^\d+/, '');
  for (let i = 0, start = START; start < END; ) {
    const [name, transition] = [nameAt(start), Math.min(Math.round(untils[i] / 1000), END)];
    let end = transition;
    for (let same = nameAt(end - 1) === name ? end - 1 : start; end - same > 1; ) {
      const middle = Math.floor((same + end) / 2);
      if (nameAt(middle) === name) same = middle;
      else end = middle;
    }
    yield { label: `${Math.round(-offsets[i] * 60)} ${name}`, end };
    if (end === transition) i++;
    start = end;
  }
}

/**
 * @param {boolean} all Otherwise only UTC.
 * @returns {ZoneTable}
 */
export function zoneTable(all) {
  /** @type {ZoneTable} */
  const table = { zones: { utc: ['UTC', 0] }, rules: ['[[0],[],[0]]'] };
  if (!all) return table;
  const { tz } = createRequire(import.meta.url)('moment-timezone');
  for (const name of tz.names()) {
    const canonical = canonicalName(name);
    if (!canonical) continue;
    const known = Object.values(table.zones).find(([other]) => other === canonical);
    if (known) {
      table.zones[name.toLowerCase()] = known;
      continue;
    }
    const history = [...spans(canonical, tz.zone(canonical) ?? tz.zone(name))];
    const [labels, transitions] = [history.map(({ label }) => label), history.slice(0, -1).map(({ end }) => end)];
    const periods = [...new Set(labels)];
    const rules = JSON.stringify([periods.map((label) => parseInt(label)), transitions, labels.map((label) => periods.indexOf(label))]);
    if (!table.rules.includes(rules)) table.rules.push(rules);
    table.zones[name.toLowerCase()] = [canonical, table.rules.indexOf(rules)];
  }
  return table;
}

/** @param {string} timeZone */
function canonicalName(timeZone) {
  try {
    return new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone;
  } catch {
    return undefined; // The zone is newer than this Node.js.
  }
}

/**
 * For each zone, the names of its periods.
 * @type {(table: ZoneTable, locale: string, timeZoneName: any) => Record<string, string>}
 */
export function zoneNames({ zones, rules }, locale, timeZoneName) {
  const entries = Array.from(new Map(Object.values(zones)), ([timeZone, index]) => {
    const format = new Intl.DateTimeFormat(locale, { timeZone, timeZoneName, hour: 'numeric' });
    /** @type {number[][]} */
    const [, transitions, periods] = JSON.parse(rules[index]);
    /** @type {number[]} */
    const times = [];
    for (const [i, period] of periods.entries()) times[period] = ((transitions[i] ?? END) - 1) * 1000;
    return [timeZone, times.map((time) => format.formatToParts(time).find(({ type }) => type === 'timeZoneName')?.value).join('|')];
  });
  return Object.fromEntries(entries);
}
