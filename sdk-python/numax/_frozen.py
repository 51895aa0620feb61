"""Finds what code would freeze into a component during the build: environment variables and random state.

The build has an empty environment, and every instance starts from a copy of its memory. `numax._guest.preload` keeps code that
depends on either out of that memory.
"""

from __future__ import annotations

import os
import random
import sys
from collections.abc import Callable, Iterator, MutableMapping
from contextlib import ExitStack, contextmanager
from types import FrameType, MethodType
from typing import Any, NamedTuple

APP = "/app/"
PACKAGES = "/packages/"

_ACCESSORS = {__name__, "os", "posixpath", "collections.abc", "_collections_abc"}
"""The modules that only pass on their caller's read of a variable."""

_unseeded: dict[int, random.Random] = {}
"""The generators that the top level left without an explicit seed, by their id."""


class Read(NamedTuple):
    """One read during the build. `FrozenRead` of the crate numax-policy has the same fields."""

    kind: str
    """`variable`, `environment` (all of it was listed or copied) or `random`."""
    name: str
    """The name of the variable, or an empty string."""
    place: str
    """The innermost line of the project that led to it."""
    library: str
    """The line of the package or the name of the standard module that did it, or an empty string."""


class _Recorder:
    def __init__(self, entry: str, on_read: Callable[[Read], None]) -> None:
        self._entry = entry
        self._on_read = on_read
        self.reads: list[Read] = []
        # The top level can keep a wrapper, as `from os import urandom` does, and call it at run time.
        self.active = True

    def record(self, kind: str, name: str = "") -> None:
        if not self.active:
            return
        if name == "PYTHONASYNCIODEBUG":
            return  # Every new event loop asks for it.
        library = standard_module = ""
        frame: FrameType | None = sys._getframe()
        while frame and not frame.f_code.co_filename.startswith(APP):
            code = frame.f_code
            module = frame.f_globals.get("__name__", "")
            if not library and code.co_filename.startswith(PACKAGES):
                library = f"{code.co_filename.removeprefix(PACKAGES)}:{frame.f_lineno}"
            elif not library and code.co_name == "<module>":
                # A module of the standard library is being imported. Only the variables that it names can matter.
                if kind != "variable":
                    return
                library = module
            elif kind == "variable" and (module not in _ACCESSORS or code.co_name == "setdefault"):
                # `os.environ.setdefault` reads only to configure a library, as every Django project does.
                standard_module = standard_module or ("os" if module in _ACCESSORS else module)
            frame = frame.f_back
        place = f"{frame.f_code.co_filename.removeprefix(APP)}:{frame.f_lineno}" if frame else self._entry
        read = Read(kind, name, place, library or standard_module)
        if read not in self.reads:
            self.reads.append(read)
        self._on_read(read)


class _WatchedVariables(MutableMapping[bytes, bytes]):
    """Replaces the storage behind `os.environ` and `os.environb`, which every way of reading them goes through."""

    def __init__(self, variables: dict[bytes, bytes], recorder: _Recorder) -> None:
        self._variables = variables
        self._recorder = recorder

    def __getitem__(self, name: bytes) -> bytes:
        self._recorder.record("variable", name.decode(errors="replace"))
        return self._variables[name]

    def __iter__(self) -> Iterator[bytes]:
        self._recorder.record("environment")
        return iter(self._variables)

    def __len__(self) -> int:
        self._recorder.record("environment")
        return len(self._variables)

    def __setitem__(self, name: bytes, value: bytes) -> None:
        self._variables[name] = value

    def __delitem__(self, name: bytes) -> None:
        del self._variables[name]


@contextmanager
def watch(entry: str, on_read: Callable[[Read], None] = lambda _: None) -> Iterator[list[Read]]:
    """Records the reads of the code inside the `with` block, and notes its unseeded generators for `reseed`.

    `entry` is the place of a read that no line of the project led to. `on_read` can raise an exception to prevent a read.
    """
    recorder = _Recorder(entry, on_read)
    real_urandom, real_setstate = os.urandom, random.Random.setstate
    real_seed: Callable[..., None] = random.Random.seed

    def urandom(size: int, /) -> bytes:
        recorder.record("random")
        return real_urandom(size)

    def seed(generator: random.Random, a: object = None, version: int = 2) -> None:
        real_seed(generator, a, version)
        if a is None:
            _unseeded[id(generator)] = generator
        else:
            _unseeded.pop(id(generator), None)

    def setstate(generator: random.Random, state: tuple[Any, ...]) -> None:
        # `copy` and `pickle` come through here. A copy of an unseeded generator is unseeded too.
        if not any(random.Random.getstate(other) == state for other in _unseeded.values()):
            _unseeded.pop(id(generator), None)
        real_setstate(generator, state)

    def watched(draw: Callable[..., float]) -> Callable[..., float]:
        def wrapper(generator: random.Random, *args: int) -> float:
            if id(generator) in _unseeded:
                recorder.record("random")
            return draw(generator, *args)

        return wrapper

    # Every other method of a generator draws through one of these two.
    draw_float, draw_bits = watched(random.Random.random), watched(random.Random.getrandbits)
    shared: random.Random = vars(random)["_inst"]
    _unseeded[id(shared)] = shared
    variables = _WatchedVariables(vars(os.environ)["_data"], recorder)
    replacements: list[tuple[object, str, object]] = [
        (os.environ, "_data", variables),
        (os.environb, "_data", variables),
        (os, "urandom", urandom),
        (random, "_urandom", urandom),
        (random.Random, "seed", seed),
        (random.Random, "setstate", setstate),
        (random.Random, "random", draw_float),
        (random.Random, "getrandbits", draw_bits),
        (random, "seed", MethodType(seed, shared)),
        (random, "random", MethodType(draw_float, shared)),
        (random, "getrandbits", MethodType(draw_bits, shared)),
    ]
    with ExitStack() as undo:
        undo.callback(setattr, recorder, "active", False)
        for owner, name, replacement in replacements:
            undo.callback(setattr, owner, name, getattr(owner, name))
            setattr(owner, name, replacement)
        yield recorder.reads


def reseed() -> None:
    """Gives the global generator and every unseeded one a new seed. Each instance calls this once."""
    shared = vars(random)["_inst"]
    for generator in {**_unseeded, id(shared): shared}.values():
        random.Random.seed(generator, int.from_bytes(os.urandom(32), "little"))
