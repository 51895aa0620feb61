"""The export `wasi:http/incoming-handler`, made of the function `http`."""

from __future__ import annotations

import traceback
from collections.abc import Iterator
from itertools import chain
from typing import Any

from componentize_py_types import Err, Ok
from wit_world.imports import http_types as _types

from numax import _handlers, _host
from numax._values import text
from numax.errors import HttpError
from numax.http import Request, Response, respond

READ = 65536
"""Bytes of a body read at a time."""

SMALL = 1 << 20
"""A body of up to this size is read before the handler runs: reading it there would end the handler's turn."""


class IncomingHandler:
    """Calls `http` for each request."""

    def handle(self, request: Any, response_out: Any) -> None:
        """Answers one request."""
        _handlers.settle()
        chunks = _read(request)
        try:
            response = respond(_handlers.module.http, lambda: _to_request(request, chunks))
            try:
                outgoing = _to_outgoing(response)
            except ValueError:
                traceback.print_exc()
                response = Response("internal error\n", 500)
                outgoing = _to_outgoing(response)
            _send(response, outgoing, response_out)
        finally:
            chunks.close()
            request.__exit__(None, None, None)


def _send(response: Response, outgoing: Any, out: Any) -> None:
    body = outgoing.body()
    _types.ResponseOutparam.set(out, Ok(outgoing))  # the head goes out before the body: answers can stream
    try:
        with body.write() as stream:
            for part in response.parts():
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


def _to_request(incoming: Any, chunks: Iterator[bytes]) -> Request:
    method = incoming.method()
    name = type(method).__name__.removeprefix("Method_").upper()
    with incoming.headers() as fields:
        headers = [(key, value.decode("latin-1")) for key, value in fields.entries()]
    first, size = [], 0
    for chunk in chunks:
        first.append(chunk)
        size += len(chunk)
        if size > SMALL:
            break
    target = incoming.path_with_query() or "/"
    request = Request(method.value if name == "OTHER" else name, target, headers, chain(first, chunks))
    request.scheme = "https" if type(incoming.scheme()).__name__.lower() == "scheme_https" else "http"
    request.host = incoming.authority() or request.host
    return request


def _to_outgoing(response: Response) -> Any:
    lines = ((name, one) for name, value in response.headers.items() for one in (value if isinstance(value, list) else [value]))
    head = [(text(name, "the name of a header").lower(), str(value).encode("latin-1")) for name, value in lines]
    try:
        fields = _types.Fields.from_list(head)
    except Err as error:
        names = ", ".join(name for name, _ in head)
        why = type(error.value).__name__.removeprefix("HeaderError_").lower()
        raise ValueError(f"a header of the response may not be set by a module ({why}): {names}") from None
    outgoing = _types.OutgoingResponse(fields)
    outgoing.set_status_code(response.status)
    return outgoing


def _read(incoming: Any) -> Any:
    """The chunks of a request's body. Consumed when the first is asked for; let go of in the order that the host wants,
    children first."""
    body = incoming.consume()
    stream = body.stream()
    try:
        while True:
            try:
                chunk = stream.blocking_read(READ)
            except Err as error:
                if _closed(error):
                    return
                raise HttpError(400, "the body of the request could not be read to its end") from None
            if chunk:
                yield chunk
    finally:
        stream.__exit__(None, None, None)
        _types.IncomingBody.finish(body).__exit__(None, None, None)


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
