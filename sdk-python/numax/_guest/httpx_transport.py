"""Makes the default transports of httpx and its fork httpx2 send through the node. httpcore is then never imported."""

from __future__ import annotations

# Before `loop`, which adapts asyncio while that is imported.
import asyncio  # noqa: F401
import ssl
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from typing import Any

from numax._guest import loop
from numax._guest.exchange import Exchange, Failure, Head, client_timeouts


@contextmanager
def _httpx_errors(httpx: Any, exchange: Exchange) -> Iterator[None]:
    try:
        yield
    except Failure as failure:
        if failure.is_connecting:
            raise (httpx.ConnectTimeout if failure.is_timeout else httpx.ConnectError)(str(failure)) from None
        raise (httpx.ReadTimeout if failure.is_timeout else httpx.RemoteProtocolError)(str(failure)) from None
    except BaseException:
        exchange.close()
        raise


async def _receive(exchange: Exchange) -> Any:
    for step in exchange.steps:
        if isinstance(step, (Head, bytes)):
            return step
        await loop.ready(step)
    return b""


class _Body:
    def __init__(self, httpx: Any, exchange: Exchange) -> None:
        self._httpx = httpx
        self._exchange = exchange

    def __iter__(self) -> Iterator[bytes]:
        with _httpx_errors(self._httpx, self._exchange):
            yield from iter(self._exchange.receive, b"")

    async def __aiter__(self) -> AsyncIterator[bytes]:
        with _httpx_errors(self._httpx, self._exchange):
            while chunk := await _receive(self._exchange):
                yield chunk

    def close(self) -> None:
        self._exchange.close()

    async def aclose(self) -> None:
        self.close()


def _context(verify: Any, trust_env: bool) -> ssl.SSLContext:
    if isinstance(verify, ssl.SSLContext):
        return verify
    if verify and not isinstance(verify, bool):
        return ssl.create_default_context(cafile=verify)
    # The node verifies with its own CAs in both cases. Only the default context reads the module's environment.
    return ssl.create_default_context() if verify and trust_env else ssl.SSLContext(ssl.PROTOCOL_TLS)


def _init(transport: Any, verify: Any = True, cert: Any = None, *_: object, **options: Any) -> None:
    httpx = transport._httpx
    if options.get("proxy") or options.get("uds"):
        raise httpx.ProxyError("`network.outbound` does not support proxies or Unix sockets")
    transport._retries = options.get("retries", 0)
    transport._context = _context(verify, options.get("trust_env", True))
    if cert:
        transport._context.load_cert_chain(cert)


def _attempts(transport: Any, request: Any, body: bytes) -> Iterator[tuple[Exchange, bool]]:
    """An exchange for each attempt to connect, and whether it is the last."""
    httpx = transport._httpx
    url, timeout = request.url, request.extensions.get("timeout", {})
    if url.scheme not in ("http", "https"):
        raise httpx.UnsupportedProtocol("the URL must start with http:// or https://")
    if url.scheme == "https":
        try:
            transport._context.check_supported()
        except OSError as error:
            raise httpx.ConnectError(str(error)) from None
    target = f"{url.scheme}://{url.netloc.decode()}{url.raw_path.decode()}"
    headers = [(name.decode("latin-1"), value) for name, value in request.headers.raw]
    timeouts = client_timeouts(timeout.get("connect"), timeout.get("read"))
    for attempt in range(transport._retries + 1):
        yield Exchange(request.method, target, headers, body, timeouts), attempt == transport._retries


def _response(transport: Any, exchange: Exchange, head: Head) -> Any:
    httpx = transport._httpx
    return httpx.Response(head.status, headers=head.headers, stream=transport._body_class(httpx, exchange))


def _handle_request(transport: Any, request: Any) -> Any:
    httpx = transport._httpx
    for exchange, is_last in _attempts(transport, request, request.read()):
        try:
            with _httpx_errors(httpx, exchange):
                return _response(transport, exchange, exchange.receive())
        except (httpx.ConnectError, httpx.ConnectTimeout):
            if is_last:
                raise


async def _handle_async_request(transport: Any, request: Any) -> Any:
    httpx = transport._httpx
    for exchange, is_last in _attempts(transport, request, await request.aread()):
        try:
            with _httpx_errors(httpx, exchange):
                return _response(transport, exchange, await _receive(exchange))
        except (httpx.ConnectError, httpx.ConnectTimeout):
            if is_last:
                raise


def adapt_httpx(module: Any) -> None:
    blocking, asynchronous = module.HTTPTransport, module.AsyncHTTPTransport
    blocking._httpx = asynchronous._httpx = module
    blocking._body_class = asynchronous._body_class = type("Body", (_Body, module.SyncByteStream, module.AsyncByteStream), {})
    blocking.__init__ = asynchronous.__init__ = _init
    blocking.handle_request, asynchronous.handle_async_request = _handle_request, _handle_async_request
    # There is no connection pool to open and close, so the methods of the base classes will do.
    del blocking.__enter__, blocking.__exit__, blocking.close
    del asynchronous.__aenter__, asynchronous.__aexit__, asynchronous.aclose
