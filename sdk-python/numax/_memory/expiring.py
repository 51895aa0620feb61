"""The interface `expiring` of a test node. The entry "" of a key is its value. Each window has one more entry for each node and task."""

from __future__ import annotations

from numax._limits import MAX_VALUE, fit
from numax._memory.access import check, duration, now, write
from numax._node import Memory

FAMILY = "expiring"

DEADLINE_BYTES = 8
"""The host stores the deadline with the value, and the limit on values counts both."""


class _Stored(bytes):
    deadline: int


def _current_window(milliseconds: int) -> str:
    """How the names of the current window's entries begin."""
    return f"{milliseconds} {now() // duration('the window', milliseconds)} "


def _total(key: str, window: str) -> int:
    node = Memory.here
    shares = {entry: node.read(FAMILY, key, entry) for entry in node.row(FAMILY, key)}
    # A total includes the increments of other open turns.
    shares |= {w.entry: w.value for w in node.scheduler.suspended_writes() if (w.family, w.key) == (FAMILY, key) and w.value is not None}
    return min(sum(int(share) for entry, share in shares.items() if entry.startswith(window)), (1 << 64) - 1)


def get(key: str) -> bytes | None:
    check(FAMILY, key)
    stored = Memory.here.read(FAMILY, key, "")
    return bytes(stored) if stored is not None and now() < stored.deadline else None


def set(key: str, value: bytes, ttl_ms: int) -> None:
    fit("an expiring value", value, MAX_VALUE - DEADLINE_BYTES)
    stored = _Stored(value)
    stored.deadline = now() + duration("the time to live", ttl_ms)
    write(FAMILY, key, "", stored)


def remove(key: str) -> None:
    check(FAMILY, key)
    for entry in list(Memory.here.row(FAMILY, key)):
        write(FAMILY, key, entry, None)


def increment(key: str, by: int, window_ms: int) -> int:
    check(FAMILY, key)
    node, window = Memory.here, _current_window(window_ms)
    entry = f"{window}{node.id} {node.scheduler.task.number}"
    own = (node.read(FAMILY, key, entry) or 0) + by
    if by:
        write(FAMILY, key, entry, own)
    return _total(key, window)


def count(key: str, window_ms: int) -> int:
    check(FAMILY, key)
    return _total(key, _current_window(window_ms))
