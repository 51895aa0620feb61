"""Connects the standard library to a test node while the node runs a call: its settings, its clock, and the waits that end a turn."""

from __future__ import annotations

import asyncio
import datetime
import gc
import math
import os
import selectors
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping, MutableMapping
from contextlib import ExitStack, contextmanager
from types import ModuleType, SimpleNamespace
from typing import Any

from numax import _inline
from numax._node import NodeState, Session
from numax._threads import OpenCall

_real = SimpleNamespace(**vars(time))
_select: Callable[..., Any] = selectors.DefaultSelector.select
_connect, _run_in_executor = socket.socket.connect, asyncio.BaseEventLoop.run_in_executor
_ABSENT = object()


def _is_handler() -> bool:
    """False in the test's other threads, such as that of a mock server."""
    return Session.here().thread == threading.get_ident()


def _wait(reason: str, seconds: float | None, block: Callable[[float | None], Any]) -> Any:
    """Ends the turn, lets other requests run, and calls `block` with the time that is left. A timeout moves a clock that was set."""
    if not _is_handler():
        return block(seconds)
    session = Session.here()
    node = session.node
    began = time.monotonic()
    start = node.now
    session.request("wait", reason=reason)
    events = block(seconds and max(began + seconds - time.monotonic(), 0))
    if seconds and not events and start is not None and node.now is not None:
        node.set_time(max(node.now, start + seconds))
    return events


class _Time:
    """Replacements for functions of `time`. As bound methods they can be class attributes, like the originals."""

    def time(self) -> Any:
        now = Session.here().node.now
        return _real.time() if now is None else float(now)

    def time_ns(self) -> Any:
        now = Session.here().node.now
        return _real.time_ns() if now is None else round(now * 1e6) * 1000

    def gmtime(self, seconds: float | None = None) -> Any:
        return _real.gmtime(self.time() if seconds is None else seconds)

    def localtime(self, seconds: float | None = None) -> Any:
        return _real.localtime(self.time() if seconds is None else seconds)

    def ctime(self, seconds: float | None = None) -> Any:
        return _real.ctime(self.time() if seconds is None else seconds)

    def asctime(self, moment: Any = None) -> Any:
        return _real.asctime(moment or self.localtime())

    def strftime(self, format: str, moment: Any = None) -> Any:
        return _real.strftime(format, moment or self.localtime())

    def sleep(self, seconds: float) -> None:
        _wait("sleep", seconds, _real.sleep if seconds >= 0 else lambda _: _real.sleep(seconds))


_time = _Time()
_NAMES = {id(getattr(time, name)): name for name in vars(_Time) if not name.startswith("_")}


def _select_and_wait(selector: Any, timeout: float | None = None) -> Any:
    """asyncio blocks here when none of its tasks can run."""
    if timeout is not None and timeout <= 0:
        return _select(selector, 0)
    # The system call also rounds up to milliseconds.
    return _wait("sleep", timeout and math.ceil(timeout * 1000) / 1000, lambda left: _select(selector, left))


def _connect_and_wait(connection: socket.socket, address: Any) -> None:
    if _is_handler():
        OpenCall.has_connected = True
    _wait("socket", None, lambda _: _connect(connection, address))


def _run_in_place(loop: Any, executor: Any, func: Callable[..., Any], *args: Any) -> Any:
    return (_inline.run_in_executor if _is_handler() else _run_in_executor)(loop, executor, func, *args)


_scanned: dict[int, object] = {}
_bound: list[tuple[dict[str, Any], str]] = [(vars(time), name) for name in _NAMES.values()]
"""Where the functions of `time` are bound: in that module, and by `from time import …` outside the standard library."""


def _scan(app: object) -> None:
    """Adds to `_bound` the names in the modules that were imported since the last call."""
    for name, module in [("", app), *sys.modules.items()]:
        if id(module) not in _scanned and issubclass(type(module), ModuleType):
            _scanned[id(module)] = module
            if name.partition(".")[0] not in sys.stdlib_module_names:
                space = object.__getattribute__(module, "__dict__")  # `vars` would load a lazy module.
                _bound.extend((space, key) for key, value in list(space.items()) if id(value) in _NAMES)


def _set_item(undo: ExitStack, space: MutableMapping[str, Any], name: str, value: object) -> None:
    old = space.get(name, _ABSENT)
    space[name] = value
    undo.callback(lambda: space.pop(name, None) if old is _ABSENT else space.__setitem__(name, old))


def _set_attribute(undo: ExitStack, owner: object, name: str, real: object, replacement: object) -> None:
    """A function that the test has already replaced stays."""
    if getattr(owner, name) is real:
        undo.callback(setattr, owner, name, real)
        setattr(owner, name, replacement)


def _set_dates(undo: ExitStack) -> None:
    """These classes read the clock in C, and refuse new attributes, so their dictionaries are changed directly.

    Subclasses in their place would break `pickle` and `type(x) is datetime`.
    """
    import ctypes

    def now(cls: type[datetime.datetime], tz: datetime.tzinfo | None = None) -> datetime.datetime:
        return cls.fromtimestamp(_time.time(), tz)

    methods: list[tuple[type, str, Callable[..., object]]] = [
        (datetime.date, "today", lambda cls: cls.fromtimestamp(_time.time())),
        (datetime.datetime, "now", now),
        (datetime.datetime, "utcnow", lambda cls: now(cls, datetime.timezone.utc).replace(tzinfo=None)),
    ]
    for kind, name, method in methods:
        undo.callback(ctypes.pythonapi.PyType_Modified, ctypes.py_object(kind))
        _set_item(undo, gc.get_referents(vars(kind))[0], name, classmethod(method))
        ctypes.pythonapi.PyType_Modified(ctypes.py_object(kind))


@contextmanager
def patched(node: NodeState, app: object, env: Mapping[str, str]) -> Iterator[None]:
    """Makes the standard library behave as in a guest on this node."""
    with ExitStack() as undo:
        for name, value in env.items():
            _set_item(undo, os.environ, name, value)
        _scan(app)
        for space, name in _bound:
            function = _NAMES.get(id(space.get(name)))
            if function == "sleep" or (function and node.now is not None):
                _set_item(undo, space, name, getattr(_time, function))
        if node.now is not None:
            _set_dates(undo)
        _set_attribute(undo, selectors.DefaultSelector, "select", _select, _select_and_wait)
        _set_attribute(undo, socket.socket, "connect", _connect, _connect_and_wait)
        _set_attribute(undo, asyncio.BaseEventLoop, "run_in_executor", _run_in_executor, _run_in_place)
        if (pool := sys.modules.get("anyio.to_thread")) and getattr(pool.run_sync, "__module__", "") == pool.__name__:
            _set_attribute(undo, pool, "run_sync", pool.run_sync, _inline.run_sync)
        yield
