// Time zones: transitions from the IANA database as moment-timezone packages it, and their names from Node.js.

import { createRequire } from 'node:module';

/** @import { ZoneTable } from '../../src/intl/types.js' */

/** The SDK repeats earlier years from here on. */
const END = Date.UTC(2100, 0, 2);

/** A period is named as it was at its last occurrence before this time. */
const PRESENT = Date.UTC(2030, 0);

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
    /** @type {{ abbrs: string[], offsets: number[], untils: number[] }} */
    const { abbrs, offsets, untils } = tz.zone(canonical) ?? tz.zone(name);
    const transitions = untils.filter((time) => time < END).map((time) => Math.round(time / 1000));
    // ICU has no names for the time before 1970, so that is a period of its own.
    const labels = offsets.slice(0, transitions.length + 1).map((minutes, i) => `${Math.round(-minutes * 60)} ${untils[i] > 0 && abbrs[i]}`);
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
    for (const [i, period] of periods.entries()) {
      const time = i < transitions.length ? (transitions[i] - 86400) * 1000 : Math.max(PRESENT, (transitions[i - 1] ?? 0) * 1000);
      if (time <= PRESENT || times[period] === undefined) times[period] = time;
    }
    return [timeZone, times.map((time) => format.formatToParts(time).find(({ type }) => type === 'timeZoneName')?.value).join('|')];
  });
  return Object.fromEntries(entries);
}
