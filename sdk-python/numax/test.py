"""Nodes in memory, for tests. They have the limits and errors of real ones, and no policy but what a test denies. Values that a
test names itself, such as `Counter("a")`, are those of the node that was made or called last."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, TypeVar

from numax import events
from numax._node import PRIVATE, Memory, peer
from numax._values import Data, Value, data
from numax.http import Request, Response, respond

T = TypeVar("T")


class Node:
    """An empty node that runs this module: `Node(app)`, after `import app`."""

    def __init__(self, module: Any) -> None:
        self._module, self._memory = module, Memory()
        self.id = self._memory.id
        """The node's id, as changes and messages name it."""
        self._handle(getattr(module, "init", lambda: None))

    def http(self, method: str, target: str, body: Data = b"", headers: Mapping[str, str] | None = None) -> Response:
        """The module's answer to a request."""

        def call() -> Response:
            self._memory.serving = True
            request = Request(method, target, (headers or {}).items(), [data(body, "the body")])
            response = respond(self._module.http, lambda: request)
            self._memory.serving = False
            if response.status >= 500:
                self._memory.rollback()
            self._memory.commit()
            try:
                response.body = b"".join(response.parts())
            finally:
                response._close()
            return response

        return self.turn(call)

    def tick(self) -> None:
        """Calls every function that the clock calls, once."""
        for name in events._timers:
            self._handle(events.tick, name)

    def run(self) -> None:
        """Runs the module's command."""
        self.turn(self._module.run)

    def turn(self, f: Callable[[], T]) -> T:
        """Does something there as one turn, which an exception takes back."""
        return self._turn(f, heard=True)

    def shutdown(self) -> None:
        """Lets the module go."""
        self._handle(getattr(self._module, "shutdown", lambda: None))

    def deny(self, *families: str) -> None:
        """Denies these families: "sets"."""
        self._memory.denied.update(families)

    def at(self, time: float) -> None:
        """Sets the node's clock, in seconds since 1970, which decides which of concurrent writes is the later one."""
        self._memory.now = time

    def sync(self, other: Node) -> None:
        """Links two nodes: they exchange what they have, and from now on everything at once."""
        for one, two in ((other, self), (self, other)):
            if two not in one._memory.linked:
                one._memory.linked.append(two)
                one._handle(events.peer, peer(two.id, "alive"))
        other._take(self)
        self._take(other)

    def cut(self, other: Node) -> None:
        """Cuts them off from each other."""
        for one, two in ((other, self), (self, other)):
            if two in one._memory.linked:
                one._memory.linked.remove(two)
                one._handle(events.peer, peer(two.id, "dead"))

    def _handle(self, f: Callable[..., Any], *args: Any) -> None:
        """A call of the long-lived instance, which does not hear of what it writes."""
        self._turn(partial(f, *args), heard=False)

    def _take(self, other: Node) -> None:
        self.turn(lambda: self._memory.merge([write for write in other._memory.log if write.family not in PRIVATE]))

    def _turn(self, f: Callable[[], T], heard: bool) -> T:
        """Runs `f`, and then what hears of its doings."""
        memory = Memory.here = self._memory
        memory.commit()
        try:
            result = f()
        except BaseException:
            memory.rollback()
            raise
        memory.commit()
        news, memory.told = memory.log[memory.told :], len(memory.log)
        if news and heard:
            self._handle(events.change, memory.changes(news))
        for node in memory.linked if news else ():
            node._take(self)
        for sent in (write for write in news if write.family == "messaging"):
            for node in (self, *memory.linked):
                node._handle(events.message, events.Message(sent.key, Value(sent.value), self.id))
        Memory.here = memory
        return result
