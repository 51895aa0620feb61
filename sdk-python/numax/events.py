"""Functions that are called by the clock, by changes, messages and members. They are registered at the top level, which runs
while the module is built, and the host hears of them in `init`."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from numax import _host
from numax._values import Value, text, unsigned
from numax.errors import call
from numax.families import Named
from numax.others import Peer


@dataclass(frozen=True)
class Change:
    """A value has changed."""

    family: str
    key: str
    entries: list[str]
    """Fields, elements or ids that changed; empty when they are too many, and in other families."""
    removed: bool
    """Whether something was removed and nothing written in its place."""
    remote: bool
    """Whether this came from another node."""
    node: str | None
    """The node that wrote it, if it is known."""


@dataclass(frozen=True)
class Message:
    """A message of a module."""

    topic: str
    payload: Value
    node: str


_timers: dict[str, tuple[Callable[[], Any], Callable[[str], None]]] = {}
_watched: list[tuple[Named, Callable[[list[Change]], Any]]] = []
_subscribed: list[tuple[str, Callable[[Message], Any]]] = []
_peers: list[Callable[[Peer], Any]] = []
is_built = False
"""The top level has run."""


def _at_top_level(name: str) -> None:
    if is_built:
        raise RuntimeError(f"call {name}() at the top level of the module: a function that is registered later would never be called")


def every(seconds: float, f: Callable[[], Any]) -> None:
    """Calls `f` on every node that runs the module, so many seconds after its last call has ended."""
    _at_top_level("every")
    period = unsigned(round(seconds * 1000), 32, "the period in milliseconds")
    _timers[f"every {period} ms ({len(_timers) + 1})"] = f, lambda name: _host.timers.every(name, period)


def cron(expression: str, f: Callable[[], Any], scope: str = "one-node") -> None:
    """Calls `f` by a cron expression of five fields, in UTC, on "one-node" or "every-node"."""
    _at_top_level("cron")
    when = text(expression, "a cron expression")
    if scope not in ("one-node", "every-node"):
        raise ValueError(f"scope must be 'one-node' or 'every-node', not {scope!r}")

    def start(name: str) -> None:
        _host.timers.cron(name, when, getattr(_host.timers.Scope, scope.replace("-", "_").upper()))

    _timers[f"{when} ({len(_timers) + 1})"] = f, start


def watch(values: Named, f: Callable[[list[Change]], Any]) -> None:
    """Calls `f` when these values change; not for what this instance wrote itself. After an exception they come again."""
    _at_top_level("watch")
    _watched.append((values, f))


def subscribe(topics: str, f: Callable[[Message], Any]) -> None:
    """Calls `f` for messages on these topics: `*` stands for one segment, a last `>` for the rest."""
    _at_top_level("subscribe")
    _subscribed.append((text(topics, "a pattern of topics"), f))


def on_peer(f: Callable[[Peer], Any]) -> None:
    """Calls `f` when a member comes or goes."""
    _at_top_level("on_peer")
    _peers.append(f)


def ask() -> None:
    """Tells the host of all of them."""
    for name, (_, start) in _timers.items():
        call(start, name)
    for values, _ in _watched:
        call(_host.changes.watch, values.family, values.pattern)
    for topics, _ in _subscribed:
        call(_host.messaging.subscribe, topics)


def tick(name: str) -> None:
    """A timer is due."""
    if name in _timers:
        _timers[name][0]()


def _watched_by(values: Named, change: Change) -> bool:
    pattern = values.pattern
    fits = change.key.startswith(pattern[:-1]) if pattern.endswith("*") else change.key == pattern
    return change.family == values.family and fits


def change(raw: list[Any]) -> None:
    """Watched values have changed: each function hears of what it watches."""
    changes = [Change(c.family, c.key, c.entries, c.removed, c.remote, c.node) for c in raw]
    for values, f in _watched:
        its = [c for c in changes if _watched_by(values, c)]
        if its:
            f(its)


def _fits(topics: list[str], topic: list[str]) -> bool:
    length = len(topic) >= len(topics) if topics[-1] == ">" else len(topic) == len(topics)
    return length and all(part in ("*", ">", there) for part, there in zip(topics, topic))


def message(raw: Any) -> None:
    """A message has come."""
    for topics, f in _subscribed:
        if _fits(topics.split("."), raw.topic.split(".")):
            f(Message(raw.topic, Value(raw.payload), raw.node))


def peer(raw: Any) -> None:
    """A member has come or gone."""
    for f in _peers:
        f(Peer.of(raw))
