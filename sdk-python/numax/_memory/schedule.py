"""The occurrences of a schedule, by the rules of host/base/cron. Times are seconds, and a local time is held as if it were UTC."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from datetime import date, datetime, timedelta

MINUTE, DAY = 60, 86_400

SEARCHED_DAYS = 9 * 366
"""The 29th of February can be eight years away."""

NICKNAMES = {
    "@YEARLY": "0 0 1 1 *", "@ANNUALLY": "0 0 1 1 *", "@MONTHLY": "0 0 1 * *", "@WEEKLY": "0 0 * * 0", "@DAILY": "0 0 * * *",
    "@HOURLY": "0 * * * *",
}

FIELDS = (
    (0, 59, ""), (0, 23, ""), (1, 31, ""), (1, 12, "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC"),
    (0, 7, "SUN MON TUE WED THU FRI SAT"),
)
"""The range of each field, and the names of its values."""


def _unsupported(schedule: str, why: str) -> ValueError:
    remedy = "Declare the queue without it in the argument `queues`, and enqueue the time yourself"
    return ValueError(f"a test node cannot run the schedule {schedule!r}: {why}. {remedy}")


def _values(text: str, least: int, most: int, names: str) -> list[int]:
    """The values of a field in ascending order; none if it cannot be read."""
    if "SUN" in names:
        text = text.replace("-SUN", "-7")
    for number, name in enumerate(names.split(), least):
        text = re.sub(rf"\b{name}\b", str(number), text)
    values: set[int] = set()
    for item in text.split(","):
        found = re.fullmatch(r"(?:\*|(\d+)(?:-(\d+))?)(?:/(\d+))?", item)
        if not found:
            return []
        first, last, step = found.groups()
        start, end = int(first or least), int(last or (most if step else first or most))
        if not least <= start <= end <= most or int(step or 1) == 0:
            return []
        values.update(range(start, end + 1, int(step or 1)))
    return sorted(values)


def _local_times(schedule: str, start: int) -> Iterator[int]:
    text = schedule.strip().upper()
    fields = NICKNAMES.get(text, text).split()
    values = [_values(field, *rules) for field, rules in zip(fields, FIELDS, strict=False)]
    if len(fields) != len(FIELDS) or not all(values):
        raise _unsupported(schedule, "it reads five fields of numbers, names, *, lists, ranges and steps")
    minutes, hours, days, months, weekdays = values
    for number in range(start // DAY, start // DAY + SEARCHED_DAYS):
        day = date(1970, 1, 1) + timedelta(number)
        is_day, is_weekday = day.day in days, any(weekday % 7 == day.isoweekday() % 7 for weekday in weekdays)
        matches = is_day and is_weekday if "*" in (fields[2], fields[4]) else is_day or is_weekday
        if matches and day.month in months:
            times = (number * DAY + (60 * hour + minute) * MINUTE for hour in hours for minute in minutes)
            yield from (time for time in times if time > start)


def _offsets(schedule: str, timezone: str) -> Callable[[int], int]:
    """The function from an instant to the zone's offset."""
    if timezone == "UTC":
        return lambda _: 0
    from zoneinfo import ZoneInfo

    try:
        zone = ZoneInfo(timezone)
    except (KeyError, ValueError, OSError):
        why = f"Python has no data for the time zone {timezone!r}; check its spelling, or install the package tzdata"
        raise _unsupported(schedule, why) from None
    return lambda time: int((datetime.fromtimestamp(time, zone).utcoffset() or timedelta()).total_seconds())


def next_occurrence(schedule: str, timezone: str, after_ms: int) -> int:
    """In milliseconds. A skipped local time runs when the clocks jump, and a repeated one only the first time."""
    offset, after = _offsets(schedule, timezone), after_ms // 1000
    for wanted in _local_times(schedule, after + offset(after)):
        time = wanted - max(offset(wanted - DAY), offset(wanted + DAY))
        while time + offset(time) < wanted:
            time += MINUTE
        if time > after:
            return time * 1000
    raise _unsupported(schedule, "it never matches")
