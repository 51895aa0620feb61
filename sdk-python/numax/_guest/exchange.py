"""One outgoing HTTP request through `wasi:http`. `fetch`, `http.client` and httpx share it, blocking or with asyncio."""

from __future__ import annotations

from collections.abc import Generator, Iterable
from typing import Any, NamedTuple
from urllib.parse import quote, urlsplit

from componentize_py_types import Err
from wit_world.imports import http_types, outgoing_handler, streams

CHUNK = 1 << 16

unavailable = ""
"""Why no request can be made now. The build sets it, because there a call of the host is a trap."""


class Head(NamedTuple):
    status: int
    headers: list[tuple[str, bytes]]


class Failure(Exception):
    """A request failed. `code` is the name of a `wasi:http` error code."""

    def __init__(self, origin: str, code: str) -> None:
        detail = code
        if code == "HttpRequestDenied":
            detail = f'denied; the policy needs network.outbound = ["{origin}"]'
        elif code.startswith("Tls"):
            detail += "; the node always verifies certificates, and its log has the reason"
        super().__init__(f"{origin}: {detail}")
        self.origin, self.code = origin, code
        self.is_timeout = code.endswith("Timeout")
        self.is_connecting = code.startswith(("Dns", "Destination", "Tls")) or code in (
            "ConnectionRefused", "ConnectionTimeout", "ConnectionLimitReached", "HttpRequestDenied", "HttpRequestUriInvalid",
        )


def client_timeouts(connect: float | None, read: float | None) -> tuple[float | None, ...]:
    """Timeouts for each wait, as HTTP clients mean them. Three equal ones would be a deadline for the whole request."""
    return connect, read, None if read is None else read + 0.001


_unfinished: set[object] = set()
"""Keeps the host's resources from the cycle collector. It could drop a parent before its child, which is a trap."""


class Exchange:
    """`steps` yields a `Head` and then chunks of the body. Before any of them it may yield a pollable to wait for."""

    def __init__(self, method: str, url: str, headers: Iterable[tuple[str, bytes]], body: bytes, timeouts: Iterable[float | None]) -> None:
        self.steps = _steps(method, url, headers, body, timeouts)
        _unfinished.add(self.steps)

    def receive(self) -> Any:
        """Blocks until the head or the next chunk is there. The last chunk is empty."""
        for step in self.steps:
            if isinstance(step, (Head, bytes)):
                return step
            step.block()
        return b""

    def close(self) -> None:
        self.steps.close()
        _unfinished.discard(self.steps)

    __del__ = close


def _steps(
    method: str, url: str, headers: Iterable[tuple[str, bytes]], body: bytes, timeouts: Iterable[float | None]
) -> Generator[Any, None, None]:
    if unavailable:
        raise RuntimeError(unavailable)
    given = [(name.lower(), value) for name, value in headers]
    fields = [(name, value) for name, value in given if name != "content-length"]
    if body or method in ("POST", "PUT", "PATCH") or "content-length" in dict(given):
        fields.append(("content-length", b"%d" % len(body)))
    origin = "the request"
    try:
        parts = urlsplit(url)
        origin = f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"
        request = http_types.OutgoingRequest(http_types.Fields.from_list(fields))
        request.set_method(http_types.Method_Other(method))
        request.set_scheme(http_types.Scheme_Other(parts.scheme))
        request.set_authority(parts.netloc)
        request.set_path_with_query(quote((parts.path or "/") + (parts.query and f"?{parts.query}"), safe="%/?:@!$&'()*+,;=[]"))
        options = http_types.RequestOptions()
        setters = (options.set_connect_timeout, options.set_first_byte_timeout, options.set_between_bytes_timeout)
        for set_timeout, seconds in zip(setters, timeouts, strict=True):
            if seconds is not None:
                set_timeout(int(min(max(seconds, 0), 2**31) * 1e9))
        # The host would send an empty body without a length in chunks.
        sink = request.body() if body else None
        future = outgoing_handler.handle(request, options)
    except (Err, ValueError):
        raise Failure(origin, "HttpRequestUriInvalid") from None
    with future:
        if sink is not None:
            yield from _upload(sink, body)
        with future.subscribe() as ready:
            yield ready
        result = future.get().value
    if isinstance(result, Err):
        raise Failure(origin, _name(result.value))
    with result.value as response:
        with response.headers() as received:
            head = Head(response.status(), received.entries())
        yield head
        yield from _download(response, origin)


def _name(code: object) -> str:
    return type(code).__name__.removeprefix("ErrorCode_")


def _upload(sink: Any, body: bytes) -> Generator[Any, None, None]:
    try:
        with sink.write() as stream, stream.subscribe() as ready:
            sent = 0
            while sent < len(body):
                if room := stream.check_write():
                    stream.write(body[sent : sent + room])
                    sent += room
                else:
                    yield ready
    except Err:
        sink.__exit__(None, None, None)  # The response says why the body was not taken.
    else:
        http_types.OutgoingBody.finish(sink, None)


def _download(response: Any, origin: str) -> Generator[Any, None, None]:
    with response.consume() as body, body.stream() as stream, stream.subscribe() as ready:
        try:
            while True:
                yield stream.read(CHUNK) or ready
        except Err as error:
            if not isinstance(error.value, streams.StreamError_Closed):
                with error.value.value as cause:
                    code = http_types.http_error_code(cause)
                raise Failure(origin, _name(code) if code else "HttpResponseIncomplete") from None
