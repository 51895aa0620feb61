"""Lets the threads of a test use its nodes one at a time. The current session and the patches belong to the whole process."""

from __future__ import annotations

import sys
import threading
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from typing import ClassVar

from numax._node import Session

PATIENCE = 30.0
"""Seconds that a thread waits for one call of another thread."""


class _ThreadState(threading.local):
    is_inside = False
    """Whether this thread is part of the open call."""
    own: Session | None = None
    """The session on the node that it has made or called last. The main thread follows all threads instead."""


class OpenCall:
    lock: ClassVar = threading.Lock()
    number = 0
    has_connected = False
    """Whether it has connected a socket, and so may wait for a server of the test."""


_thread = _ThreadState()


def join_call() -> None:
    """Makes this thread a part of the open call, as a task that the test host schedules."""
    _thread.is_inside = True


@contextmanager
def exclusive() -> Iterator[None]:
    """Waits until no other thread is in a call, and keeps the others out."""
    if _thread.is_inside or (OpenCall.has_connected and _is_server()):
        yield
        return
    _wait_for_lock()
    try:
        OpenCall.number += 1
        _thread.is_inside = True
        Session.current = _thread.own or Session.current
        yield
    finally:
        if threading.current_thread() is not threading.main_thread():
            _thread.own = Session.current
        _thread.is_inside = False
        OpenCall.has_connected = False
        OpenCall.lock.release()


def _is_server() -> bool:
    return any(frame.f_globals.get("__name__") == "socketserver" for frame, _ in traceback.walk_stack(sys._getframe()))


def _wait_for_lock() -> None:
    while True:
        number = OpenCall.number
        if OpenCall.lock.acquire(timeout=PATIENCE):
            return
        if OpenCall.number == number:
            raise RuntimeError(
                f"threads use test nodes one at a time, and the call of another thread has not ended in {PATIENCE:g} s. "
                "It must not wait for this thread; to overlap calls, use `node.concurrently`"
            )
