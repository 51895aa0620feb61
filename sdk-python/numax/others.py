"""What is no value: turns, messages, connections, the cluster, this module."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from types import SimpleNamespace
from typing import Any, TypeVar

from numax import _host
from numax._values import Data, Duration, data, milliseconds, text
from numax.errors import Invalid, call
from numax.expiry import Expiring
from numax.families import Doc, Named
from numax.queries import LiveQuery

T = TypeVar("T")

IN_TURN = 1000
"""The most items that `in_turns` puts into one turn."""


class turn:  # noqa: N801
    """What is written between two commits is one batch."""

    @staticmethod
    def lock(names: str | Iterable[str], *more: str) -> None:
        """Locks one name or several in the whole cluster, until the turn ends. The turn then sees all that earlier holders wrote.
        A name has 1 to 1,024 bytes. The call needs `locks = true` in the policy.

        Pass all names in one call: the node sorts them, so two turns cannot wait for each other. Only `commit`, the response and the
        end of the call may end the turn. A request, a sleep, a claim or waiting for a body stops the guest and rolls the turn back.

        Raises `Unavailable` without a majority of the voters, and after 5 s of waiting, or 10 s if the holder has failed.
        Raises `Invalid` for more than 100 locks in one turn, and if the turn has already edited a document.
        """
        listed = [names, *more] if isinstance(names, str) else [*names, *more]
        call(_host.turn.lock, [text(name, "the name of a lock") for name in listed])

    @staticmethod
    def once(key: str, remember: Duration = 24 * 60 * 60) -> bool:
        """Returns True for the first turn with this key, on any node, and False for repeats.

        It locks the key as `lock` does, and writes a receipt in the open turn. A rollback leaves no receipt. The receipt lasts for
        `remember`, in seconds or as a `timedelta`: 24 hours by default, and at most 3,650 days.
        """
        return bool(call(_host.turn.once, text(key, "a key"), milliseconds(remember, "remember")))

    @staticmethod
    def lock_here(name: str) -> None:
        """Holds the lock of this name until the turn ends: who reads, decides and writes takes it first. Other nodes are not asked.
        `Unavailable` after 10 s, and when two wait for each other. A turn holds at most 100 locks; one more is `Invalid`.
        Waiting for a timer, a body or a `fetch` under the lock stops the handler, and rolls the turn back."""
        call(_host.turn.lock_here, text(name, "the name of a lock"))

    @staticmethod
    def commit() -> None:
        """Ends the turn and begins another."""
        _host.turn.commit()

    @staticmethod
    def rollback() -> None:
        """Takes back what the turn has written and published, and goes on."""
        _host.turn.rollback()

    @staticmethod
    def usage() -> int:
        """How much the turn has used of its closest limit, in percent: operations, bytes, locks, messages or document edits."""
        return int(_host.turn.usage())


def in_turns(items: Iterable[T]) -> Iterator[T]:
    """The items, for work that is too large for one turn. It commits before an item if the turn has used half of any limit, and
    after every 1,000 items. So one item may use up to half of each limit. A commit releases the turn's locks."""
    for number, item in enumerate(items, 1):
        if turn.usage() >= 50:
            turn.commit()
        yield item
        if number % IN_TURN == 0:
            turn.commit()


def follow(values: Named | LiveQuery, news: bool = False, *, key: str | None = None) -> None:
    """Streams these values to who asked, when the answer is a success: all first, then what changes.

    For `sql.live(…)` it streams the result, and then its changes. `key` names the column that identifies a row: the client then
    receives only the rows that differ, of up to 10,000. Without it, the client receives the whole result of up to 1,000 rows again."""
    if isinstance(values, LiveQuery):
        values._follow(key)
        return
    if key is not None:
        raise TypeError("only a live query has a key")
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
    def listen(topic: str, send: bool = False) -> None:
        """Passes on the messages of one topic, which cannot contain `*` or `>`.

        With `send`, each message of the browser becomes a POST to the same address."""
        # The host takes a pattern, and a topic may contain a user's input.
        if not {"*", ">"}.isdisjoint(text(topic, "a topic")):
            raise Invalid("a topic cannot contain * or >; to listen to a pattern, use live.listen_pattern")
        live.listen_pattern(topic, send)

    @staticmethod
    def listen_pattern(topics: str, send: bool = False) -> None:
        """The same for a pattern: `*` stands for one segment, and a last `>` for the rest. Do not build the pattern from user input."""
        call(_host.live.listen, text(topics, "a pattern of topics"), bool(send))

    @staticmethod
    def recheck(value: Named | Expiring, entry: str | None = None) -> None:
        """Counts this value, or this entry of it, as read. The node repeats the request when anything that the handler has read changes."""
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
    name=lambda: _host.info.name(), grants=lambda: _host.info.grants(), node=lambda: call(_host.info.node),
    client_address=lambda: _host.info.client_address(),
)
"""About this module and its node: `info.name()`, `info.grants()`, `info.node()`. `info.client_address()` is the IP address of the
request's client, as the node or its trusted proxy saw it, and None outside a request."""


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
    """A new id. Ids sort by time, and each is greater than the earlier ones of its instance. It needs `random` and `time` in the policy.

    With a time in seconds, it is the bound of a range: ids made since then come after it."""
    return call(_host.next_id) if at is None else f"{int(at * 1000):012x}"
