"""`fetch`, made of the import `wasi:http/outgoing-handler`."""

from __future__ import annotations

from typing import Any
from urllib.parse import SplitResult, quote, urlsplit

from componentize_py_types import Err
from wit_world.imports import http_types as _types
from wit_world.imports import outgoing_handler

from numax._incoming import _read, _write
from numax.errors import Denied, HttpError, Invalid, NumaxError, Unavailable
from numax.http import Response


def send(url: str, method: str, headers: dict[str, str], body: bytes, timeout: float) -> Response:
    """See `fetch`."""
    if body or method not in ("GET", "HEAD"):
        headers["content-length"] = str(len(body))
    try:
        parts = urlsplit(url)
        sink, coming = _begin(parts, method, headers, timeout)
    except (Err, ValueError):
        raise Invalid("the request has a URL, a method or a header that cannot be sent") from None
    with coming:
        try:
            with sink.write() as stream:
                _write(stream, body)
        except Err:
            sink.__exit__(None, None, None)  # the answer says why it was not taken
        else:
            _types.OutgoingBody.finish(sink, None)
        with coming.subscribe() as ready:
            ready.block()
        result = coming.get().value
    if isinstance(result, Err):
        raise _failed(parts, type(result.value).__name__.removeprefix("ErrorCode_"))
    with result.value as answer:
        with answer.headers() as fields:
            head = {name: b", ".join(fields.get(name)).decode("latin-1") for name, _ in fields.entries()}
        try:
            return Response(b"".join(_read(answer)), answer.status(), head)
        except HttpError:
            raise _failed(parts, "the answer broke off") from None


def _begin(url: SplitResult, method: str, headers: dict[str, str], timeout: float) -> tuple[Any, Any]:
    """Sends the head; gives the body that is to be written, and the answer that is to come."""
    request = _types.OutgoingRequest(_types.Fields.from_list([(name, value.encode("latin-1")) for name, value in headers.items()]))
    request.set_method(_types.Method_Other(method))
    request.set_scheme(_types.Scheme_Other(url.scheme))
    request.set_authority(url.netloc)
    request.set_path_with_query(quote((url.path or "/") + (url.query and f"?{url.query}"), safe="%/?:@!$&'()*+,;=[]"))
    options = _types.RequestOptions()
    for limit in (options.set_connect_timeout, options.set_first_byte_timeout, options.set_between_bytes_timeout):
        limit(int(timeout * 1e9))
    return request.body(), outgoing_handler.handle(request, options)


def _failed(url: SplitResult, why: str) -> NumaxError:
    origin = f"{url.scheme}://{url.netloc.rpartition('@')[2]}"
    if why == "HttpRequestDenied":
        return Denied(f'network.outbound = ["{origin}"]')
    if why == "DestinationIpProhibited":
        return Denied(f"the address of {origin}; see the node's log")
    if why == "HttpRequestUriInvalid":
        return Invalid("the request has a URL, a method or a header that cannot be sent")
    return Unavailable(f"{origin}: {why}")
