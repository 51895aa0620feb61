// The occurrences of a schedule, by the rules of host/base/cron. A local time is held as if it were UTC.

import { outsideGuest } from '../parity.js';

const MINUTE = 60_000;
const DAY = 86_400_000;

/** The 29th of February can be eight years away. */
const SEARCHED_DAYS = 9 * 366;

/** @type {Record<string, string>} */
const NICKNAMES = {
  '@YEARLY': '0 0 1 1 *',
  '@ANNUALLY': '0 0 1 1 *',
  '@MONTHLY': '0 0 1 * *',
  '@WEEKLY': '0 0 * * 0',
  '@DAILY': '0 0 * * *',
  '@HOURLY': '0 * * * *',
};

/** The range of each field, and the names of its values. @type {[number, number, string][]} */
const FIELDS = [[0, 59, ''], [0, 23, ''], [1, 31, ''], [1, 12, 'JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC'], [0, 7, 'SUN MON TUE WED THU FRI SAT']];

/** @type {(schedule: string, why: string) => Error} */
const unsupported = (schedule, why) =>
  new Error(`a test node cannot run the schedule ${JSON.stringify(schedule)}: ${why}. Declare the queue without it in the option \`queues\`, and enqueue the time yourself`);

/** The values of a field in ascending order; none if it cannot be read. @type {(text: string, index: number) => number[]} */
function valuesOf(text, index) {
  const [least, most, names] = FIELDS[index];
  const numeric = text.replace(/-SUN\b/g, index === 4 ? '-7' : '-?').replace(/[A-Z]{3}/g, (name) => {
    const at = names.split(' ').indexOf(name);
    return at < 0 ? name : String(least + at);
  });
  const values = [];
  for (const item of numeric.split(',')) {
    const [whole, first, last, step] = /^(?:\*|(\d+)(?:-(\d+))?)(?:\/(\d+))?$/.exec(item) ?? [];
    const [from, to, by] = [Number(first ?? least), Number(last ?? (step ? most : (first ?? most))), Number(step ?? 1)];
    if (!whole || from < least || from > to || to > most || by === 0) return [];
    for (let value = from; value <= to; value += by) values.push(value);
  }
  return values.sort((a, b) => a - b);
}

/**
 * The local times of a schedule after `start`.
 * @param {string} schedule
 * @param {number} start
 */
function* localTimes(schedule, start) {
  const text = schedule.trim().toUpperCase();
  const fields = (NICKNAMES[text] ?? text).split(/\s+/);
  const values = fields.length === FIELDS.length ? fields.map(valuesOf) : [[]];
  if (values.some((its) => its.length === 0)) throw unsupported(schedule, 'it reads five fields of numbers, names, *, lists, ranges and steps');
  const [minutes, hours, days, months, weekdays] = values;
  for (let day = Math.floor(start / DAY) * DAY; day < start + SEARCHED_DAYS * DAY; day += DAY) {
    const date = new Date(day);
    const [isDay, isWeekday] = [days.includes(date.getUTCDate()), weekdays.some((weekday) => weekday % 7 === date.getUTCDay())];
    const matches = fields[2] === '*' || fields[4] === '*' ? isDay && isWeekday : isDay || isWeekday;
    if (!matches || !months.includes(date.getUTCMonth() + 1)) continue;
    yield* hours.flatMap((hour) => minutes.map((minute) => day + (60 * hour + minute) * MINUTE)).filter((time) => time > start);
  }
}

/** @type {Map<string, Intl.DateTimeFormat>} */
const formats = new Map();

/** The function from an instant to the zone's local time. @type {(schedule: string, timeZone: string) => (time: number) => number} */
function clockOf(schedule, timeZone) {
  if (timeZone === 'UTC') return (time) => time;
  let format = formats.get(timeZone);
  try {
    format ??= new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
  } catch {
    throw unsupported(schedule, `Node.js does not know the time zone ${JSON.stringify(timeZone)}`);
  }
  formats.set(timeZone, format);
  return (time) => {
    const [, sign = '+', hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(format.format(time)) ?? [];
    return time + Number(`${sign}1`) * (60 * Number(hours) + Number(minutes)) * MINUTE;
  };
}

/**
 * The first occurrence after a time. A skipped local time runs when the clocks jump, and a repeated one only the first time.
 * @type {(schedule: string, timezone: string, after: number) => number}
 */
export const nextOccurrence = (schedule, timezone, after) =>
  // A handler's `Intl` has only what a real node gives it.
  outsideGuest(() => {
    const local = clockOf(schedule, timezone);
    for (const wanted of localTimes(schedule, local(after))) {
      let time = wanted - Math.max(...[wanted - DAY, wanted + DAY].map((near) => local(near) - near));
      while (local(time) < wanted) time += MINUTE;
      if (time > after) return time;
    }
    throw unsupported(schedule, 'it never matches');
  });
