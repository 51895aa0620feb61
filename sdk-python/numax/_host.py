"""What the host offers, by its interfaces, on a node in memory: with its limits and errors, and the grants of a policy.
In a component the real ones take the place of this module."""

from __future__ import annotations

import json
import os
import re
from dataclasses import dataclass
from itertools import accumulate
from types import SimpleNamespace
from typing import Any, NoReturn

from numax._limits import MAX_NAME, case, fit, refuse, size
from numax._limits import Err as Err
from numax._memory import blobs as _blobs
from numax._memory import claims as _claims
from numax._memory import crypto as _crypto
from numax._memory import expiring as _expiring
from numax._memory import jobs as _jobs
from numax._memory import locks as _locks
from numax._memory import sql as _sql
from numax._memory.access import Guarded, check, follow, open_turn, page, readable, select, write
from numax._node import Memory, peer

MAX_TOPIC, MAX_PAYLOAD = 255, 64 << 10


def clear(names: list[str], remove: Any) -> bool:
    """Removes these, as far as the turn goes."""
    try:
        for name in names:
            remove(name)
    except Err:
        return False
    return True


@dataclass
class Fields:
    """A family whose values have entries. The others are made of it."""

    family: str

    def get(self, key: str, field: str) -> Any:
        check(self.family, key, field)
        return Memory.here.read(self.family, key, field)

    def get_many(self, key: str, fields: list[str]) -> list[Any]:
        return [self.get(key, field) for field in fields]

    def contains(self, key: str, field: str) -> bool:
        return self.get(key, field) is not None

    def set(self, key: str, field: str, x: Any = b"") -> None:
        write(self.family, key, field, x)

    add = set

    def set_default(self, key: str, field: str, x: Any) -> None:
        if not self.contains(key, field):
            write(self.family, key, field, x, default=True)

    def remove(self, key: str, field: str) -> None:
        if self.contains(key, field):
            write(self.family, key, field, None)

    def names(self, key: str) -> list[str]:
        check(self.family, key)
        return sorted(Memory.here.row(self.family, key))

    def size(self, key: str) -> int:
        return len(self.names(key))

    def select(self, key: str, within: Any) -> list[str]:
        return select(self.names(key), within)

    def entries(self, key: str, within: Any) -> Any:
        return page(self.select(key, within), None if self.family == "sets" else lambda name: self.get(key, name))

    def entries_packed(self, key: str, within: Any) -> Any:
        found = self.entries(key, within)
        ends = accumulate(len(x) for _, x in found.entries)
        index = [item for (name, _), end in zip(found.entries, ends) for item in (name, end)]
        return SimpleNamespace(index=json.dumps(index), values=b"".join(x for _, x in found.entries), next=found.next)

    def clear(self, key: str, within: Any) -> bool:
        return clear(self.select(key, within), lambda name: self.remove(key, name))

    def all_keys(self, within: Any) -> list[str]:
        check(self.family, f"{within.prefix}*")
        return [key for (family, key), row in Memory.here.rows.items() if family == self.family and row]

    def select_keys(self, within: Any) -> list[str]:
        return select(readable(self.family, self.all_keys(within)), within)

    def keys(self, within: Any) -> Any:
        return page(self.select_keys(within))


def scalars(of: Fields, get: Any, **more: Any) -> Any:
    """A family whose keys are listed with their values."""
    return SimpleNamespace(get=get, get_many=lambda keys: [*map(get, keys)], entries=lambda r: page(of.select_keys(r), get), **more)


def singles(of: Fields) -> Any:
    """A register is a map of one field."""
    return scalars(
        of,
        get=lambda key: of.get(key, ""),
        contains=lambda key: of.contains(key, ""),
        set=lambda key, x: of.set(key, "", x),
        set_default=lambda key, x: of.set_default(key, "", x),
        remove=lambda key: of.remove(key, ""),
        clear=lambda within: clear(select(of.all_keys(within), within), lambda key: of.remove(key, "")),
    )


def tallies(of: Fields, least: int, most: int) -> Any:
    """A counter has an entry for what each node added, and one for what it took away. Concurrent tasks have their own."""

    def get(key: str) -> Any:
        return min(max(sum(of.get_many(key, of.names(key))), least), most)

    def add(key: str, by: int) -> None:
        entry = f"{'-' if by < 0 else '+'}{Memory.here.id} {Memory.here.scheduler.task.number}"
        total = (of.get(key, entry) or 0) + by
        if abs(total) >= 2**64:
            refuse("a node counts up to 2**64-1")
        if by:
            of.set(key, entry, total)

    return scalars(of, get, increment=add, decrement=lambda key, by: add(key, -by))


class Lists(Fields):
    """An element stands at its id, unless it has an entry in "moves"."""

    Place_First, Place_Last, Place_Before, Place_Behind = map(case, ("First", "Last", "Before", "Behind"))

    def stands(self, key: str, id: str) -> str:
        if not re.fullmatch("([0-9a-f]{20})+", id):
            refuse(f"{id!r} is no id of an element")
        return Memory.here.read("moves", key, id) or id

    def get(self, key: str, field: str) -> Any:
        self.stands(key, field)
        return super().get(key, field)

    def select(self, key: str, within: Any) -> list[str]:
        if within.prefix:
            refuse("a range of list elements cannot have a prefix")
        return select(self.names(key), within, lambda id: self.stands(key, id))

    def position(self, key: str, where: Any) -> str:
        taken = [self.stands(key, id) for id in self.names(key)]
        at = self.stands(key, where.value) if vars(where) else ""
        if isinstance(where, (self.Place_First, self.Place_Behind)):
            return Memory.here.position(at, min((other for other in taken if other > at), default=""))
        return Memory.here.position(max((other for other in taken if not at or other < at), default=""), at)

    def present(self, key: str, id: str) -> str:
        return id if self.contains(key, id) else refuse(f"the list {key!r} has no element {id}")

    def insert(self, key: str, where: Any, x: bytes) -> str:
        write("lists", key, id := self.position(key, where), x)
        return id

    def move(self, key: str, id: str, where: Any) -> None:
        write("moves", key, self.present(key, id), self.position(key, where))

    def set(self, key: str, field: str, x: Any = b"") -> None:
        write("lists", key, self.present(key, field), x)


characters = Fields("docs")
"""A text is a list of characters. Each is named by its position, a space and its part."""


def positions(key: str) -> dict[str, list[str]]:
    parts: dict[str, list[str]] = {}
    for name in characters.names(key):
        at, _, part = name.partition(" ")
        parts.setdefault(part, []).append(at)
    return parts


def text(key: str, part: str) -> str:
    return "".join(characters.get_many(key, [f"{at} {part}" for at in positions(key).get(part, [])]))


def hold(key: str) -> None:
    """A turn holds a document from its first edit."""
    check("docs", key)
    Memory.here.scheduler.lock(("document", key))


def splice(key: str, part: str, start: int, end: int, chunk: str) -> None:
    taken = ["", *positions(key).get(part, []), ""]
    if chunk or start < end:
        open_turn().edit(key, size(chunk))
    for at in taken[start + 1 : end + 1]:
        Memory.here.write("docs", key, f"{at} {part}", None)
    at = taken[start]
    for character in chunk:
        at = Memory.here.position(at, taken[end + 1])
        Memory.here.write("docs", key, f"{at} {part}", character)


def edit(key: str, part: str, index: int, length: int, chunk: str = "") -> None:
    """Splices by UTF-16 units."""
    hold(key)
    ends = [0, *accumulate(1 if character <= "\uffff" else 2 for character in text(key, part))]
    if index not in ends or index + length not in ends:
        refuse("an index is not between two characters of the text")
    splice(key, part, ends.index(index), ends.index(index + length), chunk)


def set_text(key: str, part: str, new: str) -> None:
    hold(key)
    old = text(key, part)
    head = len(os.path.commonprefix([old, new]))
    tail = len(os.path.commonprefix([old[head:][::-1], new[head:][::-1]]))
    splice(key, part, head, len(old) - tail, new[head : len(new) - tail])


def clear_texts(key: str) -> None:
    hold(key)
    for part in positions(key):
        set_text(key, part, "")


def no_yjs(*_: Any) -> NoReturn:
    refuse("a node in memory has no Yjs updates; test with numax run", "Unavailable")


def publish(topic: str, payload: bytes) -> None:
    check("messaging", topic)
    fit("a topic", topic, MAX_TOPIC)
    if "" in topic.split(".") or re.search(r"[*>\s\x00-\x1f\x7f-\x9f]", topic):
        refuse(f"the topic {topic!r} has an empty segment, a space or a wildcard")
    fit("a payload", payload, MAX_PAYLOAD)
    open_turn().publish(len(payload))
    Memory.here.write("messaging", topic, "", payload)


def salted(password: str, salt: str = "") -> str:
    """Differs each time like the host's hashes, and protects nothing."""
    fit("a password", password, 4096)
    Memory.here.scheduler.pause()
    return f"$test${salt or os.urandom(8).hex()}${password.encode().hex()}"


def verify(password: str, hash: str) -> bool:
    return salted(password, hash.split("$")[2]) == hash if hash.startswith("$test$") else refuse("this hash was not created by a test node")


def send(url: str, method: str, headers: list[tuple[str, bytes]], body: bytes, _timeout: float) -> Any:
    node = Memory.here
    if grants := node.scheduler.task.grants:
        grants.need_origin(url)
    node.scheduler.wait("an outbound request")
    if node.fetch is None:
        refuse("a node in memory has no network; pass `fetch` to the Node", "Unavailable")
    return node.fetch(url, method, headers, body)


def register(*_: Any) -> None:
    """A test calls what was registered by itself."""


def lock_here(name: str) -> None:
    fit("a name", name, MAX_NAME)
    Memory.here.scheduler.lock(("lock", name))


def next_id() -> str:
    if grants := Memory.here.scheduler.task.grants:
        grants.need_flag("time")
        grants.need_flag("random")
    return Memory.here.ids.next(Memory.here.time())


common = SimpleNamespace(Range=SimpleNamespace)
counters = Guarded("counters", tallies(Fields("counters"), 0, 2**64 - 1))
pn_counters = Guarded("pn-counters", tallies(Fields("pn-counters"), -(2**63), 2**63 - 1))
registers, local = Guarded("registers", singles(Fields("registers"))), Guarded("local", singles(Fields("local")))
sql: Any = _sql
jobs: Any = _jobs
expiring, claims, blobs = Guarded("expiring", _expiring), Guarded("claims", _claims), Guarded("blobs", _blobs)
maps, sets, lists = Guarded("maps", Fields("maps")), Guarded("sets", Fields("sets")), Guarded("lists", Lists("lists"))
docs = Guarded("docs", SimpleNamespace(
    get=text, set=set_text, clear=clear_texts, remove=edit, keys=characters.keys, state_vector=no_yjs, diff=no_yjs, apply_update=no_yjs,
    insert=lambda key, part, index, chunk: edit(key, part, index, 0, chunk),
    json=lambda key: json.dumps({part: [{"insert": text(key, part)}] for part in sorted(positions(key))}),
))
turn = SimpleNamespace(
    lock=_locks.lock, once=_locks.once, lock_here=lock_here, usage=lambda: open_turn().usage(),
    commit=lambda: Memory.here.scheduler.commit(), rollback=lambda: Memory.here.scheduler.rollback(),
)
timers = Guarded("timers", SimpleNamespace(every=register, cron=register, Scope=SimpleNamespace(ONE_NODE=0, EVERY_NODE=1)))
changes = Guarded("changes", SimpleNamespace(watch=register))
messaging = Guarded("messaging", SimpleNamespace(publish=publish, subscribe=register))
live = Guarded("live", SimpleNamespace(
    follow=lambda family, keys, _news: follow("follow", family, keys), recheck=lambda *a: follow("recheck", *a),
    edit=lambda key, *_: follow("edit", "docs", key), listen=lambda topics, _send: follow("listen", "messaging", topics),
))
info = SimpleNamespace(
    name=lambda: "test", grants=lambda: [], node=lambda: Memory.here.id, client_address=lambda: Memory.here.scheduler.task.client
)
cluster = Guarded("cluster", SimpleNamespace(peers=lambda: [peer(node.id, "alive") for node in Memory.here.linked]))
environment = SimpleNamespace(get_environment=lambda: [(name, os.environ[name]) for name in readable("env", list(os.environ))])
crypto = SimpleNamespace(verify=_crypto.verify, Scheme=_crypto.Scheme)
passwords = SimpleNamespace(hash=salted, verify=verify)
