"""The checks, writes and listings that the interfaces of a test node share."""

from __future__ import annotations

import json
from types import SimpleNamespace
from typing import Any

from numax._limits import DOT, MAX_NAME, MAX_VALUE, OPERATION, TOTALS, Turn, fit, refuse, size
from numax._node import Memory

MAX_PAGE, MAX_LIVE_NAMES = 10_000, 100

MAX_DURATION = 3650 * 86_400_000
"""The longest time to live or window, in milliseconds."""


def now() -> int:
    """The time on the caller's node, in milliseconds."""
    return round(Memory.here.time() * 1000)


def duration(what: str, milliseconds: int) -> int:
    if not 1 <= milliseconds <= MAX_DURATION:
        refuse(f"{what} is {milliseconds} ms; it must be between 1 ms and 3,650 days")
    return milliseconds


def open_turn() -> Turn:
    return Memory.here.scheduler.task.turn


def check(family: str, key: str, entry: str = "") -> None:
    """That a call may be made."""
    if family in Memory.here.denied:
        refuse(f"{family} = [{json.dumps(key)}]", "Denied")
    if key.startswith("__nx/"):
        refuse("keys that begin with __nx/ are reserved")
    fit("a key", key, MAX_NAME)
    fit("a name", entry, MAX_NAME)


class Guarded:
    """An interface whose functions check the caller's grants first."""

    def __init__(self, name: str, functions: Any) -> None:
        self._name, self._functions = name, functions

    def __getattr__(self, function: str) -> Any:
        member = getattr(self._functions, function)

        def checked(*args: Any) -> Any:
            if grants := Memory.here.scheduler.task.grants:
                grants.need_call(self._name, function, args)
            return member(*args)

        return member if function[0].isupper() else checked


def readable(family: str, keys: list[str]) -> list[str]:
    """A listing leaves out the keys that the caller cannot read."""
    grants = Memory.here.scheduler.task.grants
    return [key for key in keys if not grants or grants.can_read(family, key)]


def write(family: str, key: str, entry: str, x: Any, default: bool = False) -> None:
    """Writes within the turn's limits, to which only the last write of an entry counts."""
    check(family, key, entry)
    fit("a value", x, MAX_VALUE)
    slot, old = (family, key, entry), Memory.here.read(family, key, entry)
    if isinstance(x, int):
        open_turn().charge((family, key, "") if family.endswith("counters") else slot, OPERATION + DOT + TOTALS + size(key))
    elif family == "local":
        open_turn().charge(slot, OPERATION + size(key) + size(x))
    elif x is not None or not open_turn().forget(slot):
        open_turn().charge(slot, OPERATION + (0 if default else DOT) + size(key + entry) + size(x), None if old is None else size(old))
    Memory.here.write(family, key, entry, x, default)


def select(names: list[str], within: Any, stands: Any = str) -> list[str]:
    """What lies within a range; `stands` says where a name is in the order."""
    after, before = (None if bound is None else stands(bound) for bound in (within.after, within.before))
    found = [name for name in names if name.startswith(within.prefix)]
    found = [name for name in found if (after is None or stands(name) > after) and (before is None or stands(name) < before)]
    return sorted(found, key=stands, reverse=within.backwards)[: within.limit or None]


def page(names: list[str], get: Any = None) -> Any:
    """The first of these names, with their values if there is a way to get them."""
    entries = [(name, get(name)) if get else name for name in names[:MAX_PAGE]]
    return SimpleNamespace(entries=entries, next=names[MAX_PAGE - 1] if len(names) > MAX_PAGE else None)


def follow(call: str, family: str, keys: str, entry: str | None = None) -> None:
    check(family, keys)
    named = Memory.here.scheduler.task.live
    if named is None:
        refuse("live calls work only in a GET request, before its response begins")
    if call != "edit":
        if len(named | {(call, family, keys, entry)}) > MAX_LIVE_NAMES:
            refuse(f"a connection can name {MAX_LIVE_NAMES} keys and topics; use a pattern")
        named.add((call, family, keys, entry))
