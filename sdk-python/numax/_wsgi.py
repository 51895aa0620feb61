"""Apps of Flask, Django and others that speak WSGI (PEP 3333), and the entry to ASGI."""

from __future__ import annotations

import inspect
import io
import sys
from collections.abc import Callable, Iterator
from itertools import chain
from typing import Any
from urllib.parse import unquote_to_bytes

from numax import _host
from numax.http import Request, Response, by_name, encode_headers


class GatewayResponse(Response):
    """A response that is also a WSGI and an ASGI app, so that a view of Flask or Starlette can return it."""

    def __call__(self, *arguments: Any) -> Any:
        headers, body = encode_headers(self.headers.items()), b"".join(self.parts())
        if len(arguments) == 3:
            return self._send(arguments[2], headers, body)
        reason = {200: "OK", 404: "Not Found"}.get(self.status, "")
        arguments[1](f"{self.status} {reason}", [(name, value.decode("latin-1")) for name, value in headers])
        return [body]

    async def _send(self, send: Callable[..., Any], headers: list[tuple[str, bytes]], body: bytes) -> None:
        await send({"type": "http.response.start", "status": self.status, "headers": [(name.encode(), value) for name, value in headers]})
        await send({"type": "http.response.body", "body": body})


def asgi(app: Callable[..., Any], *, stream: bool = False) -> Callable[[Request], Response]:
    """An ASGI app as a handler: `http = numax.asgi(app)`. The response can stream. For `stream`, see `wsgi`."""
    from numax._asgi import Server  # Only these apps pay for asyncio.

    return Server(app, stream)


def wsgi(app: Callable[..., Any], *, stream: bool = False) -> Callable[[Request], Response]:
    """A WSGI app as a handler: `http = numax.wsgi(app)`. The response can stream.

    The request body is read whole before the app runs. With `stream`, the app reads a body above 1 MiB as it arrives, which ends the turn.
    """
    if inspect.iscoroutinefunction(app) or inspect.iscoroutinefunction(type(app).__call__):
        return asgi(app, stream=stream)

    def http(request: Request) -> Response:
        answer, is_sent = Response(), False
        written: list[bytes] = []

        def start_response(status: str, headers: list[tuple[str, str]], exc_info: Any = None) -> Callable[[bytes], None]:
            if exc_info and is_sent:
                raise exc_info[1]
            answer.status, answer.headers = int(status.split()[0]), dict(by_name(headers))
            return written.append

        def parts() -> Iterator[bytes]:
            for part in chain(body, [b""]):
                written.append(part)
                yield from filter(None, written)
                written.clear()

        body = app(_environ(request, stream), start_response)
        answer._on_close = getattr(body, "close", None)
        try:
            # An app may call `start_response` as late as its first chunk.
            rest = parts()
            first = next(rest, b"")
            if isinstance(body, (list, tuple)) or not first or answer.headers.get("content-length") == [str(len(first))]:
                answer.body = b"".join([first, *rest])
            else:
                answer.body, is_sent = chain([first], rest), True
        except BaseException:
            answer._close()
            raise
        return answer

    return http


class _Input(io.RawIOBase):
    """A request body that is read as it arrives."""

    def __init__(self, chunks: Iterator[bytes]) -> None:
        self._chunks, self._rest = chunks, memoryview(b"")

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        if not self._rest:
            self._rest = memoryview(next(filter(None, self._chunks), b""))
        count = min(len(buffer), len(self._rest))
        buffer[:count], self._rest = self._rest[:count], self._rest[count:]
        return count


def _body(request: Request, stream: bool) -> dict[str, Any]:
    """The entries of the environment that describe the body."""
    start, rest = request._start() if stream else (request.body, None)
    if rest is None:
        return {"CONTENT_LENGTH": str(len(start)), "wsgi.input": io.BytesIO(start)}
    body = io.BufferedReader(_Input(chain([start], rest)))
    return {"CONTENT_LENGTH": request.header("content-length", ""), "wsgi.input": body, "wsgi.input_terminated": True}


def _environ(request: Request, stream: bool) -> dict[str, Any]:
    headers: dict[str, str] = {}
    for name, value in request.headers:
        # `x_user` would pass for `x-user`, which a proxy in front may vouch for.
        if "_" not in name:
            key = "HTTP_" + name.upper().replace("-", "_")
            headers[key] = headers[key] + ("; " if key == "HTTP_COOKIE" else ", ") + value if key in headers else value
    headers.pop("HTTP_CONTENT_LENGTH", None)
    name, port = request._server()
    # PEP 3333 passes bytes as Latin-1 strings.
    path, query = unquote_to_bytes(request.path).decode("latin-1"), request.query_string.encode().decode("latin-1")
    client = _host.info.client_address()
    return {
        "CONTENT_TYPE": headers.pop("HTTP_CONTENT_TYPE", ""), **_body(request, stream),
        **headers, "HTTP_HOST": request.host, "SERVER_NAME": name, "SERVER_PORT": str(port), "SERVER_PROTOCOL": "HTTP/1.1",
        "REQUEST_METHOD": request.method, "SCRIPT_NAME": "", "PATH_INFO": path, **({"REMOTE_ADDR": client} if client else {}),
        "QUERY_STRING": query, "wsgi.url_scheme": request.scheme,
        "wsgi.version": (1, 0), "wsgi.errors": sys.stderr, "wsgi.multithread": False, "wsgi.multiprocess": True, "wsgi.run_once": False,
    }
