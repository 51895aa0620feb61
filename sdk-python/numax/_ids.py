"""Increasing ids: 12 hexadecimal digits of time, 4 of a counter, and 16 random ones."""

from __future__ import annotations

import os


class Ids:
    """The ids of one instance or test node."""

    def __init__(self) -> None:
        self._last = -1
        """The time and the counter of the last id. A counter that overflows carries into the time."""

    def next(self, seconds: float) -> str:
        """An id that is greater than all earlier ones, even if the clock stands still or goes back."""
        milliseconds, random = max(int(seconds * 1000), 0), os.urandom(10)
        if milliseconds > self._last >> 16:
            self._last = milliseconds << 16 | int.from_bytes(random[:2], "big") >> 1
        else:
            self._last += 1
        return f"{self._last:016x}{random[2:].hex()}"
