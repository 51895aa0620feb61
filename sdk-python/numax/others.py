"""What is no value: turns, messages, connections, the cluster, this module."""

from __future__ import annotations

import os
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from types import SimpleNamespace
from typing import Any, TypeVar

from numax import _host
from numax._values import Data, data, text
from numax.errors import Denied, Invalid, call
from numax.families import Doc, Named

T = TypeVar("T")

IN_TURN = 1000
"""Items a turn takes: a tenth of the host's limit leaves room for ten writes for each."""


class turn:  # noqa: N801
    """What is written between two commits is one batch."""

    @staticmethod
    def lock_here(name: str) -> None:
        """Holds the lock of this name until the turn ends: who reads, decides and writes takes it first. Other nodes are not asked.
        `Unavailable` after 10 s, and when two wait for each other."""
        call(_host.turn.lock_here, text(name, "the name of a lock"))

    @staticmethod
    def commit() -> None:
        """Ends the turn and begins another."""
        _host.turn.commit()

    @staticmethod
    def rollback() -> None:
        """Takes back what the turn has written and published, and goes on."""
        _host.turn.rollback()


def in_turns(items: Iterable[T]) -> Iterator[T]:
    """The items, with a commit after every 1,000: for work that is more than one turn holds."""
    for number, item in enumerate(items, 1):
        yield item
        if number % IN_TURN == 0:
            turn.commit()


def follow(values: Named, news: bool = False) -> None:
    """Streams these values to who asked, when the answer is a success: all first, then what changes."""
    # The host takes a pattern, and a key may contain a user's input.
    if values.key.endswith("*"):
        raise Invalid("the key ends in *, so it would select other keys too; to follow a prefix, use Maps(prefix) or the like")
    call(_host.live.follow, values.family, values.pattern, bool(news))


class live:  # noqa: N801
    """More of what can become of a connection."""

    @staticmethod
    def edit(doc: Doc, write: bool = False, name: str = "") -> None:
        """Makes the WebSocket an editor of this document."""
        call(_host.live.edit, doc.key, bool(write), text(name, "a name"))

    @staticmethod
    def listen(topics: str, send: bool = False) -> None:
        """Passes on messages; with `send`, what the browser sends becomes a POST to the same address."""
        call(_host.live.listen, text(topics, "a pattern of topics"), bool(send))

    @staticmethod
    def recheck(value: Named, entry: str | None = None) -> None:
        """Has the request asked again when this value changes, or this entry of it."""
        call(_host.live.recheck, value.family, value.key, None if entry is None else text(entry, "an entry"))


def publish(topic: str, payload: Data) -> None:
    """Sends a message when the turn is committed, to the members reachable now."""
    call(_host.messaging.publish, text(topic, "a topic"), data(payload, "the payload"))


@dataclass(frozen=True)
class Peer:
    """Another member of the cluster, as this node sees it."""

    id: str
    name: str
    addresses: list[str]
    state: str
    """"alive", "suspect", "dead" or "left"."""
    rtt_micros: int | None

    @staticmethod
    def of(raw: Any) -> Peer:
        """The host's record."""
        return Peer(raw.id, raw.name, raw.addresses, raw.state.name.lower(), raw.rtt_micros)


def peers() -> list[Peer]:
    """The other members that this node knows."""
    return [Peer.of(peer) for peer in call(_host.cluster.peers)]


info = SimpleNamespace(
    name=lambda: _host.info.name(), grants=lambda: _host.info.grants(), node=lambda: call(_host.info.node)
)
"""About this module and its node: `info.name()`, `info.grants()`, `info.node()`."""


class passwords:  # noqa: N801
    """Hashes of passwords that are slow on purpose: Argon2id. A call counts as some tens of milliseconds of CPU time."""

    @staticmethod
    def hash(password: str) -> str:
        """What to store instead of a password of up to 4,096 bytes, with a new salt each time."""
        return call(_host.passwords.hash, text(password, "a password"))

    @staticmethod
    def verify(password: str, hash: str) -> bool:
        """Whether this is the password of a hash; `Invalid` for what is no hash."""
        return call(_host.passwords.verify, text(password, "a password"), text(hash, "a hash"))


def id(at: float | None = None) -> str:
    """An id that sorts by time; with a time in seconds, the bound of a range: ids made since then come after it.
    A new one needs `random` and `time` in the policy."""
    now = time.time() if at is None else at
    if at is None and not now:
        # The clock of a module that may not read it stands still: its ids would not sort, and be stored like that for good.
        raise Denied("time = true")
    milliseconds = f"{int(now * 1000):012x}"
    return milliseconds + os.urandom(10).hex() if at is None else milliseconds
