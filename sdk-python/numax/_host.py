"""The interfaces of the host, in a test: each call goes to `numax test-host`. In a component, the real bindings replace this module."""

from __future__ import annotations

from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

from numax._client import Err as Err
from numax._client import refusal
from numax._node import Session
from numax._threads import exclusive


def _case(tag: str) -> Callable[..., object]:
    return lambda value=None: {"tag": tag, "val": {"$float": repr(value)} if isinstance(value, float) else value}


class _Interface:
    """Has the names that componentize-py generates: `get_many` is a function, `Range` a record, and `Place_First` a case."""

    Scope = SimpleNamespace(ONE_NODE="one-node", EVERY_NODE="every-node")

    def __init__(self, name: str) -> None:
        self._name = name

    def __getattr__(self, member: str) -> Any:
        if member.startswith("_"):
            raise AttributeError(member)
        if member[0].isupper():
            return _case(member.partition("_")[2].lower()) if "_" in member else SimpleNamespace
        function = f"{self._name}.{member}".replace("_", "-")
        return exclusive()(lambda *args: Session.here().call(function, *args))


def __getattr__(name: str) -> Any:
    """Every other name is an interface."""
    if name.startswith("_"):
        raise AttributeError(name)
    return _Interface(name)


@exclusive()
def send(url: str, method: str, headers: list[tuple[str, bytes]], body: bytes, _timeout: float) -> Any:
    session = Session.here()
    session.request("wait", reason="fetch", url=url)
    if session.node.fetch is None:
        raise refusal("unavailable", "a test node has no network; pass `fetch` to the Node")
    return session.node.fetch(session, url, method, headers, body)


@exclusive()
def next_id() -> str:
    session = Session.here()
    if session.is_handler:
        session.request("check", grants=["time", "random"])
    return session.node.ids.next(session.node.time())
