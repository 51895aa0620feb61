"""HTTP requests and responses."""

from __future__ import annotations

import sys
import traceback
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cached_property
from typing import Any, TypeAlias, TypeVar
from urllib.parse import parse_qsl, unquote

from numax import _host
from numax._multipart import text_fields
from numax._values import Data, Value, data, dumps, text
from numax.errors import HttpError, Invalid, NumaxError, call

T = TypeVar("T")
Body: TypeAlias = bytes | str | Iterable[bytes | str]
"""The body of a response; an iterable is sent part by part."""

SMALL = 1 << 20
"""A body of up to this size is read before the handler runs: reading it there would end the handler's turn."""


def _truth(word: str) -> bool:
    """What a query means by a word; to `bool`, "false" is true."""
    if word.lower() not in ("true", "1", "on", "", "false", "0", "off"):
        raise ValueError(word)
    return word.lower() not in ("false", "0", "off")


class Repeated(str):
    """The lines of a repeated header, joined with commas. When it is sent on, they are separate lines again."""

    lines: list[str]

    @staticmethod
    def of(lines: list[str]) -> str:
        if len(lines) == 1:
            return lines[0]
        joined = Repeated(", ".join(lines))
        joined.lines = lines
        return joined


def by_name(headers: Iterable[tuple[str, str]]) -> dict[str, list[str]]:
    """The values of each header, by its name in lower case."""
    values: dict[str, list[str]] = {}
    for name, value in headers:
        values.setdefault(name.lower(), []).append(value)
    return values


def header_lines(value: str | list[str]) -> list[str]:
    return value if isinstance(value, list) else value.lines if type(value) is Repeated else [value]


def encode_headers(headers: Iterable[tuple[str, str | list[str]]]) -> list[tuple[str, bytes]]:
    """Header lines as the host takes them."""
    return [(text(name, "the name of a header").lower(), str(line).encode("latin-1")) for name, value in headers for line in header_lines(value)]


class _Chunks:
    """A body that goes on failing once it was cut off. A generator would say that it has ended, and half of it would pass for all."""

    def __init__(self, chunks: Iterable[bytes]) -> None:
        self._rest = iter(chunks)
        self._failure: HttpError | None = None

    def __iter__(self) -> _Chunks:
        return self

    def __next__(self) -> bytes:
        if self._failure is not None:
            raise self._failure
        try:
            return next(self._rest)
        except HttpError as failure:
            self._failure = failure
            raise


class Request:
    """An HTTP request."""

    _body: Value | None = None

    def __init__(self, method: str, target: str, headers: Iterable[tuple[str, str]] = (), chunks: Iterable[bytes] = ()) -> None:
        self.method = method
        """"GET", "POST", …"""
        self.path, _, self.query_string = target.partition("?")
        self.route = ["GET" if method == "HEAD" else method]
        """The method and the decoded segments of the path, to match: `case ["PUT", "todos", key]`. A HEAD is a GET."""
        for segment in self.path.split("/"):
            if segment:
                self.route.append(unquote(segment) if "%" in segment else segment)
        self._headers, self._source = list(headers) if headers else [], chunks

    @cached_property
    def _chunks(self) -> _Chunks:
        return _Chunks(self._source)

    @cached_property
    def headers(self) -> list[tuple[str, str]]:
        """All headers, as they came."""
        return self._headers

    @cached_property
    def scheme(self) -> str:
        """Either "http" or "https"."""
        return "http"

    @cached_property
    def host(self) -> str:
        """The host that the client has asked for, with its port."""
        return self.header("host") or "localhost"

    @cached_property
    def _query(self) -> dict[str, str]:
        return dict(reversed(parse_qsl(self.query_string, keep_blank_values=True)))

    def _server(self) -> tuple[str, int]:
        name, _, port = self.host.rpartition(":")
        return (name, int(port)) if port.isdecimal() else (self.host, 443 if self.scheme == "https" else 80)

    def query(self, name: str, kind: Callable[[str], T] = str, default: Any = None) -> Any:  # type: ignore[assignment]
        """The first parameter of this name in the query as `kind`; a value that is none is answered with 400."""
        found = self._query.get(name) if self.query_string else None
        try:
            return default if found is None else (_truth if kind is bool else kind)(found)
        except ValueError:
            wanted = getattr(kind, "__name__", str(kind))
        raise HttpError(400, f"{name} must be of the type {wanted}")

    def header(self, name: str, default: str | None = None) -> str | None:
        """The first header of this name, whatever its case."""
        return next((value for key, value in self.headers if key.lower() == name.lower()), default)

    def header_values(self, name: str) -> list[str]:
        """The values of all headers of this name, in order."""
        return [value for key, value in self.headers if key.lower() == name.lower()]

    def cookie(self, name: str, default: str | None = None) -> str | None:
        """A cookie's value."""
        # Not by `SimpleCookie`, to which one cookie with a space or with JSON hides all others.
        cookies = (cookie.strip().partition("=") for key, line in self.headers if key.lower() == "cookie" for cookie in line.split(";"))
        return next((value for key, _, value in cookies if key == name), default)

    @property
    def body(self) -> Value:
        """The whole body. One of up to 1 MiB is there before the handler runs; waiting for a larger one ends the turn."""
        if self._body is None:
            self._body = Value(b"".join(self._chunks))
        return self._body

    def chunks(self) -> Iterator[bytes]:
        """The body as it arrives."""
        return iter((self._body,)) if self._body is not None else self._chunks

    def _start(self) -> tuple[bytes, Iterator[bytes] | None]:
        """All of a small body and None, or the start of a large one and its remaining chunks."""
        start, chunks = bytearray(), self.chunks()
        for chunk in chunks:
            start += chunk
            if len(start) > SMALL:
                return bytes(start), chunks
        self._body = Value(start)
        return bytes(start), None

    def text(self) -> str:
        """The body read as UTF-8."""
        return self.body.text()

    @property
    def form(self) -> dict[str, str]:
        """The text fields of a URL-encoded or multipart form; of several with one name, the last."""
        kind = self.header("content-type") or ""
        if kind.lower().startswith("multipart/form-data"):
            return text_fields(kind, self.body)
        return dict(parse_qsl(self.text(), keep_blank_values=True))

    def json(self) -> Any:
        """The body read as JSON; what is none is answered with 400."""
        try:
            return self.body.json()
        except (ValueError, RecursionError) as error:
            why = str(error)
        raise HttpError(400, f"the body is no JSON: {why}")


class Response:
    """An HTTP response: a `str` is sent as plain text, what is neither text nor bytes nor an iterator as JSON. A header
    whose value is a list is sent once for each item."""

    _on_close: Callable[[], None] | None = None

    def __init__(self, body: Any = b"", status: int = 200, headers: Mapping[str, str | list[str]] | None = None) -> None:
        if not isinstance(status, int) or not 100 <= status <= 999:
            raise ValueError(f"the status is {status!r}; it must be between 100 and 999")
        self.status = status
        self.headers = dict(headers) if headers else {}
        kind = None
        if type(body) is dict or type(body) is list or not isinstance(body, (bytes, str, Iterator)):
            body, kind = data(dumps(body)), "application/json"
        elif isinstance(body, (str, Value)):
            body, kind = data(body) if isinstance(body, str) else body, "text/plain; charset=utf-8"
        self.body: Body = body
        if kind and not (headers and "content-type" in map(str.lower, headers)):
            self.headers["content-type"] = kind

    def header_values(self, name: str) -> list[str]:
        """The values of all headers of this name, in order."""
        return [line for key, value in self.headers.items() if key.lower() == name.lower() for line in header_lines(value)]

    def _close(self) -> None:
        """Lets a WSGI or ASGI app finish, once the response is sent or abandoned."""
        on_close, self._on_close = self._on_close, None
        if on_close:
            on_close()

    def parts(self) -> Iterator[bytes]:
        """The body in the parts that it is sent in."""
        for part in (self.body,) if isinstance(self.body, bytes) else self.body:
            if part:
                yield data(part, "a part of a body")

    def text(self) -> str:
        """The body read as UTF-8."""
        self.body = b"".join(self.parts())
        return Value(self.body).text()

    def json(self) -> Any:
        """The body read as JSON."""
        return Value(self.text().encode()).json()


def fetch(
    url: str,
    method: str = "GET",
    headers: Mapping[str, str | list[str]] | Iterable[tuple[str, str]] | None = None,
    body: Data = b"",
    timeout: float = 30,
) -> Response:
    """Sends a request to an origin under `network.outbound` in the policy, which ends the turn, and gives the whole answer, with
    the names of its headers in lower case. Redirects are not followed. It may take `timeout` seconds. Raises
    `Denied`, `Invalid` or `Unavailable`."""
    if not 0 < timeout < 2**31:
        raise Invalid(f"a timeout of {timeout} s")
    lines: Any = headers or ()
    if hasattr(lines, "items"):
        # A later spelling of a name replaces an earlier one.
        lines = {text(name, "the name of a header").lower(): value for name, value in lines.items()}.items()
    try:
        head = encode_headers(lines)
    except UnicodeEncodeError:
        raise Invalid("the value of a header is not Latin-1") from None
    return call(_host.send, text(url, "a URL"), text(method, "a method"), head, data(body, "the body"), timeout)


_BODIES = {dict, list, str, bytes}
"""The usual results of a handler. A lookup here is cheaper than `isinstance` calls that fail."""


def to_response(answer: Any) -> Response:
    """Converts what a handler returns."""
    if type(answer) in _BODIES:
        return Response(answer)
    if answer is None:
        return Response(status=204)
    if isinstance(answer, tuple):
        headers_only = len(answer) == 2 and isinstance(answer[1], Mapping)
        return Response(answer[0], headers=answer[1]) if headers_only else Response(*answer)
    return answer if isinstance(answer, Response) else Response(answer)


def respond(handler: Callable[[T], Any], request: T) -> Response:
    """What a handler answers. The host takes back what a turn wrote that answers 500 or more."""
    try:
        return to_response(handler(request))
    except HttpError as error:
        _host.turn.rollback()
        if error.status >= 500 or isinstance(error, NumaxError):
            traceback.print_exc()
        message = error.public_message if isinstance(error, NumaxError) else error
        return Response(f"{message}\n", error.status, {"retry-after": "1"} if error.status == 503 else None)
    except (Exception, SystemExit):
        traceback.print_exc()
        return Response("internal error\n", 500)
    finally:
        sys.stderr.flush()
