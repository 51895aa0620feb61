"""numax:runtime in memory, for tests: the functions of the host with its limits and errors, and no policy but what a test
denies."""

from __future__ import annotations

import hashlib
import json
import os
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from types import SimpleNamespace
from typing import Any, NoReturn

from numax._node import MAX_OPERATIONS, Err, Memory, latest, refuse, size
from numax._positions import position

__all__ = ["Err"]

MAX_NAME = 8192
MAX_VALUE = MAX_PAGE = 1 << 20
MAX_ENTRIES = 10_000
U64, I64 = 2**64 - 1, 2**63 - 1

Entry = tuple[str, Any, str]
"""A name, the value under it, and where that stands."""


@dataclass
class Range:
    """Part of a listing."""

    prefix: str
    after: str | None
    before: str | None
    backwards: bool
    limit: int


def here() -> Memory:
    """The node that is called."""
    return Memory.here


def check(family: str, key: str = "", *names: str, x: Any = None) -> None:
    """That a call may be made: of this family, with a key and other names, and a value."""
    if family in here().denied:
        refuse("denied", f"{family} = [{json.dumps(key)}]")
    if key.startswith("__nx/"):
        refuse("invalid", "keys that begin with __nx/ are reserved")
    if any(size(name) > MAX_NAME for name in (key, *names)):
        refuse("invalid", f"a name has at most {MAX_NAME} bytes")
    if size(x) > MAX_VALUE:
        refuse("invalid", f"a value has at most {MAX_VALUE} bytes")


def read(family: str, key: str, entry: str) -> Any:
    return latest(here().rows.get((family, key), {}).get(entry))


def write(family: str, key: str, entry: str, x: Any = None, when: int | None = None) -> None:
    check(family, key, entry, x=x)
    here().charge(size(key) + size(entry) + size(x))
    here().write((family, key), entry, x, when)


def every(family: str, key: str) -> list[Entry]:
    """The latest of every entry of a value, in byte order, which is that of characters."""
    return sorted((entry, latest(writes), entry) for entry, writes in here().rows.get((family, key), {}).items())


def keys_of(family: str) -> list[str]:
    return sorted(key for kind, key in here().rows if kind == family)


def select(entries: Iterable[Entry], within: Range, stands: Callable[[str], str]) -> list[Entry]:
    """What lies within a range, whose bounds `stands` finds in the order."""
    after, before = (None if bound is None else stands(bound) for bound in (within.after, within.before))
    found = [
        entry
        for entry in entries
        if entry[0].startswith(within.prefix) and (after is None or entry[2] > after) and (before is None or entry[2] < before)
    ]
    return found[::-1] if within.backwards else found


def page(entries: Iterable[Entry], within: Range, stands: Callable[[str], str] = str) -> Any:
    found = select(entries, within, stands)
    number = total = 0
    for name, x, _ in found[: min(within.limit or MAX_ENTRIES, MAX_ENTRIES)]:
        total += size(name) + size(x)
        if number and total > MAX_PAGE:
            break
        number += 1
    return SimpleNamespace(entries=[(name, x) for name, x, _ in found[:number]], next=found[number - 1][0] if number < len(found) else None)


def keys(family: str) -> Callable[[Range], Any]:
    def listing(within: Range) -> Any:
        check(family)
        found = page([(key, None, key) for key in keys_of(family)], within)
        return SimpleNamespace(keys=[key for key, _ in found.entries], next=found.next)

    return listing


def clear(entries: Iterable[Entry], within: Range, remove: Callable[[str], Any], stands: Callable[[str], str] = str) -> bool:
    """Removes what lies within a range, as far as the turn goes."""
    wanted = select(entries, within, stands)[: within.limit or None]
    room = MAX_OPERATIONS - here().operations
    for name, _, _ in wanted[:room]:
        remove(name)
    return len(wanted) <= room


def tally(family: str, least: int, most: int) -> SimpleNamespace:
    """A counter has an entry for what each node added, and one for what it took away."""

    def get(key: str) -> int:
        check(family, key)
        total: int = sum(-x if entry[0] == "-" else x for entry, x, _ in every(family, key))
        return min(max(total, least), most)

    def add(sign: str) -> Callable[[str, int], None]:
        def call(key: str, by: int) -> None:
            check(family, key)
            total = (read(family, key, sign + here().writer) or 0) + by
            if total > U64:
                refuse("invalid", "a node counts up to 2**64-1")
            write(family, key, sign + here().writer, total)

        return call

    def entries(within: Range) -> Any:
        check(family)
        return page([(key, get(key), key) for key in keys_of(family)], within)

    return SimpleNamespace(
        get=get, increment=add("+"), decrement=add("-"), get_many=lambda names: [get(key) for key in names], entries=entries
    )


class Fields:
    """A family whose entries hold a value each."""

    def __init__(self, family: str) -> None:
        self.family = family
        self.keys = keys(family)

    def get(self, key: str, field: str) -> Any:
        check(self.family, key, field)
        return read(self.family, key, field)

    def contains(self, key: str, field: str) -> bool:
        return self.get(key, field) is not None

    def get_many(self, key: str, names: list[str]) -> list[Any]:
        return [self.get(key, field) for field in names]

    def set(self, key: str, field: str, x: Any) -> None:
        write(self.family, key, field, x)

    def set_default(self, key: str, field: str, x: Any) -> None:
        if not self.contains(key, field):
            write(self.family, key, field, x, 0)  # earlier than all others

    def remove(self, key: str, field: str) -> None:
        if self.contains(key, field):
            write(self.family, key, field)

    def all(self, key: str) -> list[Entry]:
        check(self.family, key)
        return every(self.family, key)

    def stands(self, _key: str) -> Callable[[str], str]:
        """Where a bound of a range stands in the order."""
        return str

    def size(self, key: str) -> int:
        return len(self.all(key))

    def entries(self, key: str, within: Range) -> Any:
        return page(self.all(key), within, self.stands(key))

    def clear(self, key: str, within: Range) -> bool:
        return clear(self.all(key), within, lambda name: self.remove(key, name), self.stands(key))


class Elements(Fields):
    """Sets: fields without a value."""

    def add(self, key: str, element: str) -> None:
        self.set(key, element, b"")

    def entries(self, key: str, within: Range) -> Any:
        found = super().entries(key, within)
        return SimpleNamespace(entries=[element for element, _ in found.entries], next=found.next)


def single(family: str) -> SimpleNamespace:
    """A family whose keys hold a value each."""
    one = Fields(family)

    def all() -> list[Entry]:
        check(family)
        return [(key, read(family, key, ""), key) for key in keys_of(family)]

    return SimpleNamespace(
        get=lambda key: one.get(key, ""),
        contains=lambda key: one.contains(key, ""),
        get_many=lambda names: [one.get(key, "") for key in names],
        set=lambda key, x: one.set(key, "", x),
        set_default=lambda key, x: one.set_default(key, "", x),
        remove=lambda key: one.remove(key, ""),
        entries=lambda within: page(all(), within),
        clear=lambda within: clear(all(), within, lambda key: one.remove(key, "")),
    )


class Place(SimpleNamespace):
    """Where in a list: a class each, with `value` where there is one."""


class Lists(Fields):
    """Lists: a moved element has a second entry, which says where it stands."""

    Place_First, Place_Last, Place_Before, Place_Behind = (type(name, (Place,), {}) for name in ("First", "Last", "Before", "Behind"))

    def stands(self, key: str) -> Callable[[str], str]:
        def find(id: str) -> str:
            if not re.fullmatch("[0-9a-v]+", id):
                refuse("invalid", f"{json.dumps(id)} is no id of an element")
            return str(read("lists", key, f"{id} at") or id)

        return find

    def get(self, key: str, field: str) -> Any:
        return None if field.endswith(" at") else super().get(key, field)

    def all(self, key: str) -> list[Entry]:
        stands = self.stands(key)
        found = [(id, x, stands(id)) for id, x, _ in super().all(key) if not id.endswith(" at")]
        return sorted(found, key=lambda entry: entry[2])

    def between(self, key: str, where: Any) -> str:
        """A new position at a place."""
        taken = [at for _, _, at in self.all(key)]
        kind = type(where).__name__
        if kind == "First":
            return position(here().writer, "", taken[0] if taken else None)
        if kind == "Last":
            return position(here().writer, taken[-1] if taken else "")
        at = self.stands(key)(where.value)
        if kind == "Before":
            return position(here().writer, max((other for other in taken if other < at), default=""), at)
        return position(here().writer, at, min((other for other in taken if other > at), default=None))

    def present(self, key: str, id: str) -> None:
        if not self.contains(key, id):
            refuse("invalid", f"there is no element {id}")

    def insert(self, key: str, where: Any, x: bytes) -> str:
        check("lists", key, x=x)
        id = self.between(key, where)
        write("lists", key, id, x)
        return id

    def move(self, key: str, id: str, where: Any) -> None:
        self.present(key, id)
        write("lists", key, f"{id} at", self.between(key, where))

    def set(self, key: str, field: str, x: Any) -> None:
        self.present(key, field)
        super().set(key, field, x)

    def remove(self, key: str, field: str) -> None:
        super().remove(key, field)
        here().write(("lists", key), f"{field} at")

    def entries(self, key: str, within: Range) -> Any:
        if within.prefix:
            refuse("invalid", "the ids of elements have no prefixes")
        return super().entries(key, within)


def units(text: str) -> int:
    """The length in UTF-16 units."""
    return len(text.encode("utf-16-le")) // 2


class Docs:
    """Documents: a part is a list of characters, with its name before their positions."""

    keys = staticmethod(keys("docs"))

    def characters(self, key: str, part: str) -> list[tuple[str, str]]:
        check("docs", key, part)
        if part != "text":
            refuse("invalid", f"documents have the part text only in this version, not {part!r}")
        return [(entry[len(part) + 1 :], x) for entry, x, _ in every("docs", key) if entry.startswith(f"{part}\0")]

    def get(self, key: str, part: str) -> str:
        return "".join(x for _, x in self.characters(key, part))

    def json(self, key: str) -> str:
        check("docs", key)
        parts = dict.fromkeys(entry.partition("\0")[0] for entry, _, _ in every("docs", key))
        return json.dumps({part: [{"insert": self.get(key, part)}] for part in parts}, ensure_ascii=False, separators=(",", ":"))

    def set(self, key: str, part: str, text: str) -> None:
        old = self.get(key, part)
        head = len(os.path.commonprefix([old, text]))
        tail = len(os.path.commonprefix([old[head:][::-1], text[head:][::-1]]))
        self.edit(key, part, units(old[:head]), units(old[head : len(old) - tail]), text[head : len(text) - tail])

    def insert(self, key: str, part: str, index: int, chunk: str) -> None:
        self.edit(key, part, index, 0, chunk)

    def remove(self, key: str, part: str, index: int, length: int) -> None:
        self.edit(key, part, index, length, "")

    def edit(self, key: str, part: str, index: int, length: int, chunk: str) -> None:
        there = self.characters(key, part)
        ends = [0]
        for _, character in there:
            ends.append(ends[-1] + units(character))
        if index not in ends or index + length not in ends:
            refuse("invalid", "an index is not between two characters of the text")
        here().charge(size(key) + size(chunk))
        first, last = ends.index(index), ends.index(index + length)
        for at, _ in there[first:last]:
            here().write(("docs", key), f"{part}\0{at}")
        low, high = there[first - 1][0] if first else "", there[last][0] if last < len(there) else None
        for character in chunk:
            low = position(here().writer, low, high)
            here().write(("docs", key), f"{part}\0{low}", character)

    def clear(self, key: str) -> None:
        for entry, _, _ in every("docs", key):
            write("docs", key, entry)

    def state_vector(self, *_: Any) -> NoReturn:
        refuse("unavailable", "a node in memory has no Yjs updates; test with numax run")

    diff = apply_update = state_vector


counters = tally("counters", 0, U64)
pn_counters = tally("pn-counters", -I64 - 1, I64)
registers = single("registers")
local = single("local")
maps = Fields("maps")
sets = Elements("sets")
lists = Lists("lists")
docs = Docs()


def ask(**request: Any) -> None:
    """Something that is asked for in `init`."""
    asked = here().asked
    if asked is None or here().started:
        refuse("invalid", "this is asked for in init")
    asked.append(request)


def answering(*_: Any) -> None:
    if not here().serving:
        refuse("invalid", "no request is being served")


def follow(family: str, pattern: str, _news: bool) -> None:
    check(family, pattern)
    answering()


def watch(family: str, pattern: str) -> None:
    check(family, pattern)
    ask(family=family, pattern=pattern)


def publish(topic: str, payload: bytes) -> None:
    here().published.append(SimpleNamespace(topic=topic, payload=payload, node=here().id))


common = SimpleNamespace(Range=Range)
turn = SimpleNamespace(lock_here=lambda name: None, commit=lambda: here().begin(), rollback=lambda: here().rollback())
"""One call at a time runs on nodes in memory, so a lock is always free."""
timers = SimpleNamespace(
    every=lambda name, _: ask(timer=name), cron=lambda name, *_: ask(timer=name), Scope=SimpleNamespace(ONE_NODE=0, EVERY_NODE=1)
)
changes = SimpleNamespace(watch=watch)
messaging = SimpleNamespace(subscribe=lambda topics: ask(topics=topics), publish=publish)
live = SimpleNamespace(follow=follow, edit=answering, listen=answering, recheck=answering)
info = SimpleNamespace(name=lambda: "test", grants=lambda: [], node=lambda: here().id)
cluster = SimpleNamespace(peers=lambda: [node.peer("alive") for node in here().linked])
environment = SimpleNamespace(get_environment=lambda: list(os.environ.items()))


class passwords:  # noqa: N801
    """Salted like the host's hashes, but fast: they protect nothing."""

    @staticmethod
    def hash(password: str, salt: str = "") -> str:
        if size(password) > 4096:
            refuse("invalid", "a password has at most 4096 bytes")
        salt = salt or os.urandom(8).hex()
        return f"$test${salt}${hashlib.sha256((salt + password).encode()).hexdigest()}"

    @staticmethod
    def verify(password: str, hash: str) -> bool:
        if not hash.startswith("$test$"):
            refuse("invalid", "this is no hash of a node in memory")
        return passwords.hash(password, hash.split("$")[2]) == hash


def send(*_: Any) -> NoReturn:
    turn.commit()
    refuse("unavailable", "a node in memory has no network; patch the module's `fetch` with unittest.mock")
