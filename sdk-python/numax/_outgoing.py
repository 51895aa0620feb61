"""`fetch`, made of the import `wasi:http/outgoing-handler`."""

from __future__ import annotations

from numax._guest.exchange import Exchange, Failure
from numax.errors import Denied, Invalid, NumaxError, Unavailable
from numax.http import Repeated, Response, by_name


def send(url: str, method: str, headers: list[tuple[str, bytes]], body: bytes, timeout: float) -> Response:
    """See `fetch`."""
    exchange = Exchange(method, url, headers, body, [timeout] * 3)
    try:
        status, lines = exchange.receive()
        head = {name: Repeated.of(values) for name, values in by_name((name, value.decode("latin-1")) for name, value in lines).items()}
        return Response(b"".join(iter(exchange.receive, b"")), status, head)
    except Failure as failure:
        raise _failed(failure.origin, failure.code) from None


def _failed(origin: str, why: str) -> NumaxError:
    if why == "HttpRequestDenied":
        return Denied(f'network.outbound = ["{origin}"]')
    if why == "DestinationIpProhibited":
        return Denied(f"the address of {origin}; see the node's log")
    if why == "HttpRequestUriInvalid":
        return Invalid("the request has a URL, a method or a header that cannot be sent")
    return Unavailable(f"{origin}: {why}")
