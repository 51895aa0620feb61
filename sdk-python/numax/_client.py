"""The connection to `numax test-host`, which runs the nodes of tests. docs/design/test-host.md defines the protocol."""

from __future__ import annotations

import atexit
import json
import os
import threading
from collections.abc import Callable
from contextlib import suppress
from itertools import count
from queue import SimpleQueue
from types import SimpleNamespace
from typing import Any, TypeVar

T = TypeVar("T")

ADVICE = "put numax on the PATH, or set the variable NUMAX to its path"

_ERRORS = {tag: type(f"Error_{tag.title()}", (SimpleNamespace,), {}) for tag in ("denied", "invalid", "quota", "unavailable")}

_SETUP = {"node", "deny", "clock", "link", "cut", "jobs"}
"""The requests that fail only for a wrong argument."""


class Err(Exception):
    """The error of a call, as the bindings of a component raise it."""

    def __init__(self, value: object) -> None:
        self.value: Any = value


class Stopped(BaseException):
    """The node has stopped the guest. It is no `Exception`, because a handler on a real node cannot catch that."""

    def __init__(self, stop: Any) -> None:
        super().__init__(stop.reason)
        self.response = stop.response


def refusal(tag: str, detail: str) -> Err:
    return Err(_ERRORS[tag](value=detail))


def _encode(value: object) -> object:
    if isinstance(value, bytes):
        return {"$bytes": value.hex()}
    return {name.replace("_", "-"): field for name, field in vars(value).items()}


_MARKERS: dict[str, Callable[[str], object]] = {
    "$bytes": bytes.fromhex, "$int": int, "$float": float, "$enum": lambda name: SimpleNamespace(name=name),
}


def _decode(fields: list[tuple[str, Any]]) -> object:
    if len(fields) == 1 and fields[0][0] in _MARKERS:
        return _MARKERS[fields[0][0]](fields[0][1])
    return SimpleNamespace(**{"value" if name == "val" else name.replace("-", "_"): field for name, field in fields})


_ENCODER = json.JSONEncoder(default=_encode)
_DECODER = json.JSONDecoder(object_pairs_hook=_decode)


class Client:
    """One process of the test host. Each concurrent task has a thread, and the host decides which one runs."""

    _shared: Client | None = None

    def __init__(self) -> None:
        import subprocess

        self._program = os.environ.get("NUMAX") or "numax"
        try:
            self._process = subprocess.Popen([self._program, "test-host"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        except OSError as error:
            raise RuntimeError(f"test nodes need the numax program, and cannot run {self._program!r}: {error.strerror}; {ADVICE}") from None
        self._pipes: Any = SimpleNamespace(requests=self._process.stdin, replies=self._process.stdout)
        self._owner = os.getpid()
        self._lock = threading.Lock()
        self._task = 0
        self._task_numbers = count(1)
        self._mailboxes: dict[int, SimpleQueue[Any]] = {0: SimpleQueue()}
        self.unused_nodes: list[int] = []
        """The nodes that the garbage collector has found. It must not send a request itself."""
        atexit.register(self._close)

    @staticmethod
    def shared() -> Client:
        """The client of this process."""
        client = Client._shared
        if client is None or client._owner != os.getpid() or client._pipes.requests.closed:
            client = Client._shared = Client()
        return client

    def request(self, op: str, **fields: object) -> Any:
        """Sends a request, and returns its result when the host continues this task."""
        task, reply = self._exchange({"op": op, **fields})
        if reply.task != task:
            self._mailboxes[reply.task].put(reply)
            reply = self._mailboxes[task].get()
        if hasattr(reply, "ok"):
            return reply.ok
        if hasattr(reply, "error"):
            raise refusal(reply.error.tag, reply.error.value)
        if hasattr(reply, "stopped"):
            raise Stopped(reply.stopped)
        raise (ValueError if op in _SETUP else RuntimeError)(reply.failed)

    def fork(self, total: int, f: Callable[[int], T]) -> list[T]:
        """Runs `f(0)` to `f(total - 1)` as concurrent tasks. Raises the first error when all have ended."""
        tasks = [next(self._task_numbers) for _ in range(total)]
        results: dict[int, T] = {}
        errors: list[BaseException] = []

        def run(index: int, task: int) -> None:
            self._mailboxes[task].get()
            try:
                results[index] = f(index)
            except BaseException as error:
                errors.append(error)
            del self._mailboxes[task]
            _, reply = self._exchange({"op": "exit"})
            self._mailboxes[reply.task].put(reply)

        for index, task in enumerate(tasks):
            self._mailboxes[task] = SimpleQueue()
            threading.Thread(target=run, args=(index, task), daemon=True).start()
        self.request("fork", tasks=tasks)
        if errors:
            raise errors[0]
        return [results[index] for index in range(total)]

    def _exchange(self, request: dict[str, object]) -> tuple[int, Any]:
        """Returns the task that has sent the request, and the next reply."""
        line = _ENCODER.encode(request).encode() + b"\n"
        with self._lock:
            answer = b""
            try:
                with suppress(OSError, ValueError):
                    self._pipes.requests.write(line)
                    self._pipes.requests.flush()
                    answer = self._pipes.replies.readline()
            finally:
                # Also after an interrupt, whose reply would be taken for that of the next request.
                if not answer:
                    self._close()
            if not answer:
                raise RuntimeError(f"`{self._program} test-host` has ended. If that numax is older than this SDK, update it; {ADVICE}")
            reply = _DECODER.decode(answer.decode())
            sender = self._task
            self._task = reply.task
            return sender, reply

    def _close(self) -> None:
        """Ends the process, and wakes the tasks that wait for it."""
        for pipe in vars(self._pipes).values():
            with suppress(OSError):
                pipe.close()
        for mailbox in list(self._mailboxes.values()):
            mailbox.put(SimpleNamespace(failed="the test host has ended"))
        # A forked process may still have the pipes.
        with suppress(Exception):
            self._process.wait(1)
