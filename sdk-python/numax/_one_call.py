"""The export `request-handler`, made of the function `http`. It serves a small request without the resources of `wasi:http`."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import cached_property, lru_cache
from typing import Any

from wit_world.exports import request_handler

from numax import _handlers
from numax._incoming import deliver
from numax.http import Request, Response, header_lines, respond

MAX_BODY = 256 << 10
"""The largest body that is returned. The host holds a returned body whole, and a streamed one in parts."""

_TOKEN = re.compile(r"[-!#$%&'*+.^_`|~0-9A-Za-z]+")


class RequestHandler:
    """Calls `http` for each request that has arrived completely."""

    def respond(self, method: str, url: str, headers: bytes, body: bytes, out: Any) -> Any:
        """Returns the response, or None if it was sent through `out`."""
        try:
            return serve(_handlers.http_handler(), method, url, headers, body, out)
        finally:
            _handlers.end_request()


def serve(handler: Callable[[Request], Any], method: str, url: str, headers: bytes, body: bytes, out: Any) -> Any:
    response = respond(handler, _Complete(method, url, headers, body))
    status, content = response.status, response.body
    if (
        response._on_close is None
        and isinstance(content, bytes) and len(content) <= MAX_BODY
        and isinstance(status, int) and 200 <= status <= 999
        and (head := _head(response)) is not None
    ):
        return request_handler.Response(status, head, content, out)
    deliver(response, out)
    return None


def _head(response: Response) -> bytes | None:
    """The header lines. None if a header is unusual: `wasi:http` then decides whether it is valid."""
    head = b""
    for name, values in response.headers.items():
        for value in (values,) if type(values) is str else header_lines(values):
            line = type(name) is str and type(value) is str and _line(name, value)
            if not line:
                return None
            head += line
    return head


@lru_cache(32)
def _line(name: str, value: str) -> bytes | None:
    return f"{name}:{value}\n".encode() if _TOKEN.fullmatch(name) and value.isascii() and value.isprintable() else None


class _Complete(Request):
    """Parses the headers when the handler first uses them."""

    def __init__(self, method: str, url: str, headers: bytes, body: bytes) -> None:
        scheme, _, authority, target = url.split("/", 3)
        self.scheme, self.host, self._head = "https" if scheme == "https:" else "http", authority or "localhost", headers
        Request.__init__(self, method, "/" + target, (), (body,) if body else ())

    @cached_property
    def headers(self) -> list[tuple[str, str]]:
        return [("host", self.host), *[line.partition(":")[::2] for line in self._head.decode("latin-1").split("\n")[:-1]]]
