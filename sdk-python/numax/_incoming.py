"""The export `wasi:http/incoming-handler`, made of the function `http`."""

from __future__ import annotations

import traceback
from collections.abc import Callable, Iterator
from functools import cached_property
from itertools import chain
from typing import Any

from componentize_py_types import Err, Ok
from wit_world.imports import http_types as _types

from numax import _handlers, _host
from numax.errors import HttpError
from numax.http import SMALL, Request, Response, encode_headers, respond

READ = 65536
"""Bytes of a body read at a time."""

METHODS = {getattr(_types, f"Method_{name}"): name.upper() for name in "Get Head Post Put Delete Connect Options Trace Patch".split()}


class IncomingHandler:
    """Calls `http` for each request."""

    def handle(self, request: Any, response_out: Any) -> None:
        """Answers one request."""
        try:
            serve(_handlers.http_handler(), request, response_out)
        finally:
            _handlers.end_request()


def serve(handler: Callable[[Request], Any], request: Any, response_out: Any) -> None:
    chunks = _read(request)
    try:
        deliver(respond(lambda incoming: handler(_Incoming(incoming, chunks)), request), response_out)
    finally:
        chunks.close()


def deliver(response: Response, out: Any) -> None:
    """Sends a response through `wasi:http`, which ends the turn. Then runs the work that the app does after it."""
    sent = response
    try:
        outgoing = _to_outgoing(sent)
    except ValueError:
        traceback.print_exc()
        sent = Response("internal error\n", 500)
        outgoing = _to_outgoing(sent)
    _send(sent, outgoing, out)
    try:
        response._close()
    except Exception:
        _host.turn.rollback()
        traceback.print_exc()


def _send(response: Response, outgoing: Any, out: Any) -> None:
    body = outgoing.body()
    _types.ResponseOutparam.set(out, Ok(outgoing))  # the head goes out before the body: answers can stream
    try:
        with body.write() as stream:
            for part in (response.body,) if type(response.body) is bytes else response.parts():
                _write(stream, part)
        whole, body = body, None  # `finish` takes it, also when it fails
        _types.OutgoingBody.finish(whole, None)
    except Exception as error:
        _host.turn.rollback()
        # A client that has gone away, or asked for the head alone, is no fault of the module.
        if not _closed(error):
            traceback.print_exc()
        if body is not None:
            body.__exit__(None, None, None)  # unfinished: the client sees it too


def _closed(error: Exception) -> bool:
    """Whether the other side of a stream has closed it."""
    return isinstance(error, Err) and type(error.value).__name__ == "StreamError_Closed"


class _Incoming(Request):
    """Asks the host for a part of the request when the handler first uses it. The handle is dropped with this object."""

    def __init__(self, incoming: Any, chunks: Iterator[bytes]) -> None:
        self._incoming = incoming
        method = incoming.method()
        name = METHODS.get(type(method)) or method.value
        first, size = [], 0
        # A GET hardly ever has a body, and finding none later does not end the turn.
        for chunk in () if name in ("GET", "HEAD") else chunks:
            first.append(chunk)
            size += len(chunk)
            if size > SMALL:
                break
        super().__init__(name, incoming.path_with_query() or "/", (), chain(first, chunks))

    @cached_property
    def headers(self) -> list[tuple[str, str]]:
        with self._incoming.headers() as fields:
            return [("host", self.host), *[(key, value.decode("latin-1")) for key, value in fields.entries() if key != "host"]]

    @cached_property
    def scheme(self) -> str:
        return "https" if isinstance(self._incoming.scheme(), _types.Scheme_Https) else "http"

    @cached_property
    def host(self) -> str:
        return self._incoming.authority() or "localhost"


def _to_outgoing(response: Response) -> Any:
    head = encode_headers(response.headers.items())
    try:
        fields = _types.Fields.from_list(head)
    except Err as error:
        names = ", ".join(name for name, _ in head)
        why = type(error.value).__name__.removeprefix("HeaderError_").lower()
        raise ValueError(f"a header of the response may not be set by a module ({why}): {names}") from None
    outgoing = _types.OutgoingResponse(fields)
    if response.status != 200:
        outgoing.set_status_code(int(response.status))
    return outgoing


def _read(incoming: Any) -> Any:
    """The chunks of a request's body. Consumed when the first is asked for; let go of in the order that the host wants,
    children first."""
    body = incoming.consume()
    stream = body.stream()
    try:
        while True:
            try:
                chunk = stream.read(READ) or stream.blocking_read(READ)
            except Err as error:
                error.with_traceback(None)  # It is in a cycle with the binding's frame, which would keep the request.
                if _closed(error):
                    return
                raise HttpError(400, "the body of the request could not be read to its end") from None
            if chunk:
                yield chunk
    finally:
        stream.__exit__(None, None, None)
        body.__exit__(None, None, None)


def _write(stream: Any, part: bytes) -> None:
    """Writes all of `part` and waits only when the host's buffer is full: waiting ends a turn."""
    at = 0
    while at < len(part):
        room = stream.check_write()
        if room == 0:
            with stream.subscribe() as ready:
                ready.block()
            continue
        stream.write(part[at : at + room])
        at += room
