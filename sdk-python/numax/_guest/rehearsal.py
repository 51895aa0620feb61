"""Runs the HTTP adapters against a mock host before the snapshot.

CPython specialises bytecode and fills its caches as it runs. Without this, every fresh instance would do that work again,
and copy each page that it changes.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import componentize_py_runtime
from componentize_py_types import Err, Ok
from wit_world.imports import http_types, streams

from numax import _incoming, _one_call
from numax._guest.handles import Finalizer
from numax.families import Counter, Set
from numax.http import Request

ROUNDS = 20


def _resource(kind: type) -> Any:
    resource: Any = object.__new__(kind)
    resource.handle, resource.finalizer = 0, Finalizer(resource, divmod, 0, 1)
    return resource


_RESULTS: dict[str, Callable[[], object]] = {
    "Fields.entries": lambda: [("accept", b"*/*")],
    "Fields.from_list": lambda: Ok(_resource(http_types.Fields)),
    "IncomingBody.stream": lambda: Ok(_resource(streams.InputStream)),
    "IncomingRequest.authority": lambda: "localhost",
    "IncomingRequest.consume": lambda: Ok(_resource(http_types.IncomingBody)),
    "IncomingRequest.headers": lambda: _resource(http_types.Fields),
    "IncomingRequest.method": http_types.Method_Post,
    "IncomingRequest.path_with_query": lambda: "/a%20b?n=1",
    "InputStream.read": lambda: Err(streams.StreamError_Closed()),
    "OutgoingBody.write": lambda: Ok(_resource(streams.OutputStream)),
    "OutgoingResponse.__init__": lambda: _resource(http_types.OutgoingResponse),
    "OutgoingResponse.body": lambda: Ok(_resource(http_types.OutgoingBody)),
    "entries": lambda: Ok(SimpleNamespace(keys=["a"], next=None)),
}
"""What the mock returns to each binding. All others get a number."""


def _call_import(_index: int, _arguments: list[object]) -> object:
    binding: Any = sys._getframe(1).f_code
    return _RESULTS.get(binding.co_qualname, lambda: Ok(4096))()


def _handler(request: Request) -> object:
    Counter("a").increment(request.query("n", int))
    Set("a").add("a")
    return {"accept": request.header("accept"), "count": Counter("a").get(), "members": list(Set("a"))}


def rehearse() -> None:
    real, componentize_py_runtime.call_import = componentize_py_runtime.call_import, _call_import
    try:
        for _ in range(ROUNDS):
            _incoming.serve(_handler, _resource(http_types.IncomingRequest), _resource(http_types.ResponseOutparam))
            _one_call.serve(_handler, "POST", "http://localhost/a%20b?n=1", b"accept:*/*\n", b"", _resource(http_types.ResponseOutparam))
    finally:
        componentize_py_runtime.call_import = real
