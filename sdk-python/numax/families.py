"""Values by their names.

`Counter("demo:visits")` is a constant: a value is named, not opened, and naming one makes nothing. What was never written reads
as 0, None or empty. Who removes takes away what this node has seen; what others write at the same time stays.

Limits: a key, a field's name and an element have at most 8 KiB, a value 1 MiB. Keys that begin with `__nx/` are reserved. A turn
writes at most 10,000 operations and 4 MiB. Every `str` is Unicode text: half of a surrogate pair is refused.

Errors: an argument of a wrong type is a `TypeError`, everything else a `NumaxError`. Reading fails with `Denied`, `Invalid` and
`Unavailable`, writing with `Quota` as well. A call that failed has changed nothing, and what the turn wrote before it stays.

Listings take a range, in byte order: what `prefix`, `after` and `before` all allow, from the end if `backwards`, at most `limit`.
A `limit` of 0 means no limit. Listings are fetched as one goes: what changes behind the place reached is not seen, what changes
after it is.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator
from copy import copy
from itertools import chain
from types import SimpleNamespace
from typing import Any, ClassVar, Generic, TypeAlias, TypeVar

from numax import _host
from numax._values import Data, Value, data, text, unsigned, value
from numax.errors import call

T = TypeVar("T")
Place: TypeAlias = str | dict[str, str]
"""Where in a list: "first", "last", {"before": id} or {"behind": id}. A neighbour that is gone still says where it stood."""


def _range(prefix: str = "", after: str | None = None, before: str | None = None, backwards: bool = False, limit: int = 0) -> Any:
    after = None if after is None else text(after, "a bound")
    before = None if before is None else text(before, "a bound")
    prefix, limit = text(prefix, "a prefix"), unsigned(limit, 32, "the limit")
    return _host.common.Range(prefix=prefix, after=after, before=before, backwards=bool(backwards), limit=limit)


_EVERYTHING = _range()
_flatten = chain.from_iterable
_decode = json.JSONDecoder().raw_decode


def _pages(get: Callable[..., Any], within: dict[str, Any], *key: str) -> Iterator[Any]:
    """Everything within a range, page by page. `get` takes `key` and a range."""
    return _flatten(_each_page(get, within, key))


def _each_page(get: Callable[..., Any], within: dict[str, Any], key: tuple[str, ...]) -> Iterator[list[Any]]:
    rest = _range(**within) if within else _EVERYTHING
    while True:
        page = call(get, *key, rest)
        found = page.entries if hasattr(page, "entries") else page.keys
        yield found
        if page.next is None or (rest.limit and rest.limit == len(found)):
            return
        rest = copy(rest)
        rest.limit -= len(found) if rest.limit else 0
        setattr(rest, "before" if rest.backwards else "after", page.next)


def _pairs(get: Callable[[Any], Any], within: dict[str, Any], show: Callable[[Any], Any] = Value) -> Iterator[Any]:
    return ((name, show(given)) for name, given in _pages(get, within))


def _map_page(key: str, within: Any) -> SimpleNamespace:
    page = _host.maps.entries_packed(key, within)
    index, values = _decode(page.index)[0], page.values
    ends = index[1::2]
    parts = map(values.__getitem__, map(slice, [0, *ends], ends))
    return SimpleNamespace(entries=[*zip(index[::2], map(Value, parts))], next=page.next)


def _many(get: Callable[[list[str]], list[Any]], names: Iterable[str], show: Callable[[Any], Any] = value) -> list[Any]:
    """`get-many` of the host answers for the first keys whose values fit a page."""
    wanted = [text(name, "a key") for name in names]
    found: list[Any] = []
    while len(found) < len(wanted):
        found += call(get, wanted[len(found) :])
    return [show(x) for x in found]


class Named:
    """A value by its key."""

    family: ClassVar[str]
    _host: Any

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        if "family" in vars(cls):
            cls._host = getattr(_host, cls.family.replace("-", "_"))

    def __init__(self, key: str) -> None:
        self.key = text(key, "a key")

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.key!r})"

    @property
    def pattern(self) -> str:
        """What `watch` and `follow` take."""
        return self.key


class Counter(Named):
    """A counter that only grows. Its value is the sum of what every node added."""

    family = "counters"

    def increment(self, by: int = 1) -> None:
        """Adds `by`. `Invalid` when what this node has added would pass 2**64-1."""
        call(self._host.increment, self.key, unsigned(by, 64, "the increment"))

    def get(self) -> int:
        """The value."""
        total: int = call(self._host.get, self.key)
        return total


class PnCounter(Counter):
    """A counter that goes both ways, and below zero when two nodes take away what was there once."""

    family = "pn-counters"

    def increment(self, by: int = 1) -> None:
        """Adds `by`, which can be negative."""
        if isinstance(by, int) and by < 0:
            self.decrement(-by)
        else:
            super().increment(by)

    def decrement(self, by: int = 1) -> None:
        """Subtracts `by`, which can be negative."""
        if isinstance(by, int) and by < 0:
            super().increment(-by)
        else:
            call(self._host.decrement, self.key, unsigned(by, 64, "the decrement"))


class Register(Named):
    """One value; of concurrent writes the later one wins."""

    family = "registers"

    def get(self) -> Value | None:
        """The value; None when there is none."""
        return value(call(self._host.get, self.key))

    def contains(self) -> bool:
        """Whether there is a value."""
        return bool(call(self._host.contains, self.key))

    def set(self, x: Data) -> None:
        """Writes the value."""
        call(self._host.set, self.key, data(x))

    def set_default(self, x: Data) -> None:
        """Writes a value where there is none. It gives way to any other write, wherever and whenever that was made."""
        call(self._host.set_default, self.key, data(x))

    def remove(self) -> None:
        """Removes the value."""
        call(self._host.remove, self.key)


class Listing(Generic[T]):
    """What maps, sets, lists and `local` share. Iterating gives `entries`."""

    _host: Any
    _key: tuple[str, ...]
    """What each call of the host begins with; `local` has none."""

    def entries(self, **within: Any) -> Iterator[T]:
        """The entries within a range."""
        return _pairs(lambda rest: self._host.entries(*self._key, rest), within)

    def clear(self, **within: Any) -> bool:
        """Removes what lies within a range, or as much as this turn still takes; False when some is left for another turn."""
        return bool(call(self._host.clear, *self._key, _range(**within)))

    def sweep(self, **within: Any) -> None:
        """Removes all of a range, in as many turns as it takes.

        Beyond `ops_per_sec` it fails with `quota`; what it has committed stays removed, so call it again later.
        """
        while not self.clear(**within):
            _host.turn.commit()

    def __iter__(self) -> Iterator[T]:
        return self.entries()


class Collection(Named, Listing[T]):
    """What maps, sets and lists share. The number of entries is `size()`."""

    def __init__(self, key: str) -> None:
        super().__init__(key)
        self._key = (self.key,)

    def size(self) -> int:
        """The number of entries."""
        return int(call(self._host.size, self.key))

    def __bool__(self) -> bool:
        return self.size() > 0

    def __len__(self) -> int:
        # `list(x)` and `sorted(x)` ask for the length first, which would double their calls of the host. They ignore this error.
        raise TypeError("a Map, Set or List has no len(): ask for its .size()")


class Fields(Listing[tuple[str, Value]]):
    """Values by names: the fields of a map, the keys of `local`. `x[name]`, `x[name] = value`, `del x[name]` and `name in x` are
    `get`, `set`, `remove` and `contains`, but to read so what is not there is a `KeyError`."""

    def get(self, name: str) -> Value | None:
        """The value of a name; None when there is none."""
        return value(call(self._host.get, *self._key, text(name, "a name")))

    def get_many(self, names: Iterable[str]) -> list[Value | None]:
        """The values of several names."""
        return _many(lambda some: self._host.get_many(*self._key, some), names)

    def contains(self, name: str) -> bool:
        """Whether a name has a value."""
        return bool(call(self._host.contains, *self._key, text(name, "a name")))

    def set(self, name: str, x: Data) -> None:
        """Writes a value."""
        call(self._host.set, *self._key, text(name, "a name"), data(x))

    def remove(self, name: str) -> None:
        """Removes a name; nothing happens when there is none."""
        call(self._host.remove, *self._key, text(name, "a name"))

    def __getitem__(self, name: str) -> Value:
        found = self.get(name)
        if found is None:
            raise KeyError(name)
        return found

    __contains__, __setitem__, __delitem__ = contains, set, remove


class Map(Collection[tuple[str, Value]], Fields):
    """Fields, each like a `Register`. `"field" in map` asks for one, `map["field"]` reads and writes it."""

    family = "maps"

    def entries(self, **within: Any) -> Iterator[tuple[str, Value]]:
        """The fields within a range, with their values."""
        return _pages(_map_page, within, self.key)

    def set_default(self, name: str, x: Data) -> None:
        """As `Register.set_default`."""
        call(self._host.set_default, self.key, text(name, "a name"), data(x))


class Set(Collection[str]):
    """A set in which an addition wins over a concurrent removal. `"element" in set` asks for one."""

    family = "sets"

    def add(self, element: str) -> None:
        """Adds an element."""
        call(self._host.add, self.key, text(element, "an element"))

    def remove(self, element: str) -> None:
        """Removes an element; nothing happens when it is not in the set."""
        call(self._host.remove, self.key, text(element, "an element"))

    def contains(self, element: str) -> bool:
        """Whether an element is in the set."""
        return bool(call(self._host.contains, self.key, text(element, "an element")))

    __contains__ = contains

    def entries(self, **within: Any) -> Iterator[str]:
        return _pages(self._host.entries, within, self.key)


def _place(where: Place) -> Any:
    if where in ("first", "last"):
        return getattr(_host.lists, f"Place_{str(where).capitalize()}")()
    if isinstance(where, dict) and len(where) == 1 and next(iter(where)) in ("before", "behind"):
        [(kind, id)] = where.items()
        return getattr(_host.lists, f"Place_{kind.capitalize()}")(value=text(id, "an id"))
    raise TypeError("a place in a list is 'first', 'last', {'before': id} or {'behind': id}")


class List(Collection[tuple[str, Value]]):
    """A list whose elements have ids. In ranges, `after` and `before` are ids, and there is no `prefix`."""

    family = "lists"

    def insert(self, where: Place, x: Data) -> str:
        """Puts a value there and gives its id. Name the neighbour that it belongs to."""
        return str(call(self._host.insert, self.key, _place(where), data(x)))

    def move(self, id: str, where: Place) -> None:
        """Moves an element, which keeps its id. `Invalid` when it is gone."""
        call(self._host.move, self.key, text(id, "an id"), _place(where))

    def get(self, id: str) -> Value | None:
        """An element's value; None when it is gone."""
        return value(call(self._host.get, self.key, text(id, "an id")))

    def set(self, id: str, x: Data) -> None:
        """Writes an element anew, where it stands. `Invalid` when it is gone."""
        call(self._host.set, self.key, text(id, "an id"), data(x))

    def remove(self, id: str) -> None:
        """Removes an element; nothing happens when it is gone."""
        call(self._host.remove, self.key, text(id, "an id"))


class Part:
    """A text that many edit at once. An index counts UTF-16 units, as editors in browsers do: a character beyond U+FFFF is two.
    `Invalid` beyond the end and within a character."""

    def __init__(self, key: str, name: str) -> None:
        self.key, self.name = key, text(name, "the name of a part")

    def __str__(self) -> str:
        return self.get()

    def get(self) -> str:
        """The text."""
        return str(call(_host.docs.get, self.key, self.name))

    def set(self, value: str) -> None:
        """Makes it read so, by editing only what differs."""
        call(_host.docs.set, self.key, self.name, text(value, "a text"))

    def insert(self, index: int, chunk: str) -> None:
        """Inserts a text before the unit at `index`."""
        call(_host.docs.insert, self.key, self.name, unsigned(index, 32, "the index"), text(chunk, "a chunk"))

    def remove(self, index: int, length: int) -> None:
        """Removes `length` units from `index` on."""
        call(_host.docs.remove, self.key, self.name, unsigned(index, 32, "the index"), unsigned(length, 32, "the length"))


class Doc(Named):
    """A Yjs document. From its first edit on a turn holds it."""

    family = "docs"

    def text(self) -> Part:
        """The part `text`, which is all that a text needs."""
        return self.part("text")

    def part(self, name: str) -> Part:
        """The text of another part."""
        return Part(self.key, name)

    def json(self) -> Any:
        """The whole document: texts as lists of Quill's operations."""
        return Value(call(_host.docs.json, self.key).encode()).json()

    def clear(self) -> None:
        """Removes all content."""
        call(_host.docs.clear, self.key)

    def state_vector(self) -> bytes:
        """The state vector as Yjs writes it."""
        return bytes(call(_host.docs.state_vector, self.key))

    def diff(self, since: bytes | None = None) -> bytes:
        """What a replica with this state vector lacks, or everything, as a Yjs update in format 1."""
        return bytes(call(_host.docs.diff, self.key, None if since is None else data(since, "a state vector")))

    def apply_update(self, update: bytes) -> None:
        """Merges a Yjs update in format 1."""
        call(_host.docs.apply_update, self.key, data(update, "an update"))


class Local(Fields):
    """Values of this node alone: durable, ordered, never replicated. Iterating gives `entries`."""

    _host, _key = _host.local, ()


local = Local()
