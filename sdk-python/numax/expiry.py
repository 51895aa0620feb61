"""Values and counters that disappear by themselves."""

from __future__ import annotations

from numax import _host
from numax._values import Data, Duration, Value, data, milliseconds, text, unsigned, value
from numax.errors import call


class Expiring:
    """The value and the counters of one key, which are independent of each other.

    `ttl` and `window` are seconds or a `timedelta`, between 1 ms and 3,650 days. The module needs no `time` grant.
    """

    family = "expiring"

    def __init__(self, key: str) -> None:
        self.key = text(key, "a key")

    def __repr__(self) -> str:
        return f"Expiring({self.key!r})"

    def get(self) -> Value | None:
        """The value; None if there is none, or if it has expired."""
        return value(call(_host.expiring.get, self.key))

    def set(self, value: Data, ttl: Duration) -> None:
        """Writes a value that expires after `ttl`. Of concurrent writes the later one wins, with its deadline."""
        call(_host.expiring.set, self.key, data(value), milliseconds(ttl, "ttl"))

    def remove(self) -> None:
        """Removes the value and resets the counters."""
        call(_host.expiring.remove, self.key)

    def increment(self, by: int = 1, *, window: Duration) -> int:
        """Adds to the counter of the current window, and returns its total on this node, with other open turns.

        Windows are aligned to the Unix epoch."""
        return int(call(_host.expiring.increment, self.key, unsigned(by, 64, "the increment"), milliseconds(window, "window")))

    def count(self, window: Duration) -> int:
        """The total of the current window on this node, with other open turns."""
        return int(call(_host.expiring.count, self.key, milliseconds(window, "window")))
