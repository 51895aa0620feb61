"""What the test's process knows of a test node, and the session to which the SDK's calls go."""

from __future__ import annotations

import threading
import time
import weakref
from collections.abc import Callable, Mapping
from typing import Any, ClassVar

from numax._client import Client
from numax._ids import Ids


class NodeState:
    """A node of the test host. The host drops it when this object is gone."""

    def __init__(self, policy: Mapping[str, object]) -> None:
        self.client = Client.shared()
        unused = self.client.unused_nodes
        if unused:
            self.client.request("drop", nodes=[unused.pop() for _ in range(len(unused))])
        created = self.client.request("node", policy=policy)
        weakref.finalize(self, unused.append, created.node)
        self.number: int = created.node
        self.id: str = created.id
        self.ids = Ids()
        self.fetch: Callable[..., Any] | None = None
        self.now: float | None = None
        """The time at which the test has stopped the clock, in seconds since 1970."""

    def request(self, op: str, **fields: object) -> Any:
        return self.client.request(op, node=self.number, **fields)

    def time(self) -> float:
        return time.time() if self.now is None else self.now

    def set_time(self, seconds: float) -> None:
        self.request("clock", now=round(seconds * 1000))
        if seconds < self.time():
            self.ids = Ids()
        self.now = seconds


class Session:
    """One call on a node. Without a number, it is that of the test's own calls outside a turn."""

    current: ClassVar[Session | None] = None

    def __init__(self, node: NodeState, number: int | None = None, is_handler: bool = False) -> None:
        self.node = node
        self.number = number or node.number
        self.is_handler = is_handler
        self.thread = threading.get_ident()

    @staticmethod
    def here() -> Session:
        """The current session. A test that has made no node gets one that grants everything."""
        if Session.current is None:
            Session.current = Session(NodeState({}))
        return Session.current

    @property
    def is_own(self) -> bool:
        return self.number == self.node.number

    def request(self, op: str, **fields: object) -> Any:
        try:
            return self.node.client.request(op, session=self.number, **fields)
        finally:
            Session.current = self  # Other tasks may have run.

    def call(self, name: str, *args: object) -> Any:
        """Calls a function of wit/."""
        return self.request("call", name=name, args=args)
