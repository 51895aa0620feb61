"""Sends the requests of `http.client`, and so of urllib, urllib3 and requests, through the node.

The libraries keep all their logic. Only their socket is replaced, by one that turns HTTP/1.1 into calls of `wasi:http`.
"""

from __future__ import annotations

import errno
import io
import json
import socket
import ssl
from collections.abc import Callable
from fnmatch import fnmatchcase
from functools import partial
from http.client import responses
from typing import Any

from wit_world.imports import info

from numax._guest.exchange import Exchange, Failure, client_timeouts


def _origin(scheme: str, connection: Any) -> str:
    host = connection.host.lower().strip("[]")
    host = f"[{host}]" if ":" in host else host if host.isascii() else host.encode("idna").decode()
    return f"{scheme}://{host}" + ("" if connection.port == {"http": 80, "https": 443}[scheme] else f":{connection.port}")


def _prefers_socket(origin: str) -> bool:
    """Plain HTTP uses a real socket if the policy has `network.tcp`, and `network.outbound` does not list the origin."""
    grants = dict(line.split(" = ", 1) for line in info.grants())
    listed = json.loads(grants.get("network.outbound", "[]"))
    return "network.tcp" in grants and not any(origin == pattern or fnmatchcase(origin, pattern) for pattern in listed)


def _os_error(failure: Failure) -> Exception:
    if failure.is_timeout:
        return TimeoutError(f"{failure}: timed out")
    if failure.code.startswith("Tls"):
        return (ssl.SSLCertVerificationError if failure.code == "TlsCertificateError" else ssl.SSLError)(str(failure))
    if failure.code == "DnsError":
        return socket.gaierror(str(failure))
    codes = {"ConnectionRefused": errno.ECONNREFUSED, "HttpRequestDenied": errno.EACCES, "DestinationIpProhibited": errno.EACCES}
    return OSError(codes.get(failure.code, errno.EHOSTUNREACH if failure.is_connecting else errno.ECONNRESET), str(failure))


def _unchunk(encoded: bytearray) -> bytes | None:
    """A chunked body, or None if it is incomplete."""
    if not encoded.endswith(b"0\r\n\r\n"):
        return None
    stream = io.BytesIO(encoded)
    chunks: list[bytes] = []
    while line := stream.readline():
        size = int(line.partition(b";")[0], 16)
        if size == 0:
            return b"".join(chunks)
        chunks.append(stream.read(size))
        stream.readline()
    return None


class _Response(io.RawIOBase):
    """The response as HTTP/1.0, so that the client reads it to its end and does not reuse the socket."""

    def __init__(self, exchange: Exchange, to_error: Callable[[Failure], Exception]) -> None:
        self._exchange, self._to_error, self._pending = exchange, to_error, io.BytesIO()
        self._failure: Failure | None = None
        try:
            status, headers = exchange.receive()
        except Failure as failure:
            if failure.is_connecting:
                raise to_error(failure) from None
            self._failure = failure
            return
        lines = [f"HTTP/1.0 {status} {responses.get(status, '')}".encode(), *(name.encode() + b": " + value for name, value in headers)]
        self._pending = io.BytesIO(b"\r\n".join(lines) + b"\r\n\r\n")

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        if self._failure is None:
            if count := self._pending.readinto(buffer):
                return count
            try:
                self._pending = io.BytesIO(self._exchange.receive())
                return self._pending.readinto(buffer)
            except Failure as failure:
                self._failure = failure
        raise self._to_error(self._failure)

    def close(self) -> None:
        self._exchange.close()
        super().close()


class _Socket:
    """Collects one request, and sends it when the response is asked for."""

    def __init__(self, origin: str, connection: Any, to_error: Callable[[Failure], Exception] = _os_error) -> None:
        if connection._tunnel_host:
            raise OSError("`network.outbound` does not support proxies")
        timeout = connection.timeout if isinstance(connection.timeout, (int, float)) else socket.getdefaulttimeout()
        self._origin, self._to_error, self._connect_timeout, self._read_timeout = origin, to_error, timeout, timeout
        self._start_line, self._received = "", bytearray()
        self._headers: list[tuple[str, bytes]] = []
        self._response: _Response | None = None

    def settimeout(self, timeout: float | None) -> None:
        self._read_timeout = timeout

    def setsockopt(self, *_: object) -> None:
        """The node sets the options of its connections."""

    def close(self) -> None:
        """The response outlives its socket."""

    def sendall(self, data: bytes) -> None:
        self._received += data
        if not self._start_line and b"\r\n\r\n" in self._received:
            head, _, self._received = self._received.partition(b"\r\n\r\n")
            first, *lines = bytes(head).split(b"\r\n")
            self._start_line = first.decode()
            self._headers = [(name.decode().lower(), value.strip()) for name, _, value in (line.partition(b":") for line in lines)]

    def _send_if_complete(self) -> None:
        headers = dict(self._headers)
        if self._response or not self._start_line or len(self._received) < int(headers.get("content-length", 0)):
            return
        body = _unchunk(self._received) if "transfer-encoding" in headers else bytes(self._received)
        if body is None:
            return
        method, target, _ = self._start_line.split(" ")
        if not target.startswith("/"):
            raise OSError("`network.outbound` does not support proxies")
        timeouts = client_timeouts(self._connect_timeout, self._read_timeout)
        self._response = _Response(Exchange(method, self._origin + target, self._headers, body, timeouts), self._to_error)

    def makefile(self, _mode: str) -> io.BufferedIOBase:
        self._send_if_complete()
        if self._response is None:
            raise OSError("the request body is shorter than its headers say")
        return io.BufferedReader(self._response)


class _EagerSocket(_Socket):
    """Sends as soon as it can: urllib expects connection errors then. urllib3 only sets its read timeout later."""

    def sendall(self, data: bytes) -> None:
        super().sendall(data)
        try:
            self._send_if_complete()
        except OSError:
            self._start_line, self._received = "", bytearray()
            raise


def adapt_http_client(client: Any) -> None:
    connect_socket = client.HTTPConnection.connect

    def connect(connection: Any) -> None:
        origin = _origin("http", connection)
        if _prefers_socket(origin):
            connect_socket(connection)
        else:
            connection.sock = _EagerSocket(origin, connection)

    def connect_tls(connection: Any) -> None:
        connection._context.check_supported()
        connection.sock = _EagerSocket(_origin("https", connection), connection)

    client.HTTPConnection.connect, client.HTTPSConnection.connect = connect, connect_tls


def adapt_urllib3(module: Any) -> None:
    new_socket = module.HTTPConnection._new_conn

    def to_error(connection: Any, failure: Failure) -> Any:
        if not failure.is_connecting or failure.code.startswith("Tls"):
            return _os_error(failure)
        return (module.ConnectTimeoutError if failure.is_timeout else module.NewConnectionError)(connection, str(failure))

    def new_conn(connection: Any) -> Any:
        origin = _origin("http", connection)
        return new_socket(connection) if _prefers_socket(origin) else _Socket(origin, connection, partial(to_error, connection))

    def connect_tls(connection: Any) -> None:
        context: Any = connection.ssl_context or ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        locations = (connection.ca_certs, connection.ca_cert_dir, connection.ca_cert_data)
        context.load_verify_locations(*locations)
        context.verify_mode = module.resolve_cert_reqs(connection.cert_reqs)
        context.check_hostname = context.verify_mode != ssl.CERT_NONE
        if context.check_hostname and not connection.ssl_context and not any(locations):
            context.load_default_certs()
        context.minimum_version = getattr(connection, "ssl_minimum_version", None) or context.minimum_version
        if connection.cert_file:
            context.load_cert_chain(connection.cert_file)
        context.check_supported()
        if connection.assert_fingerprint or {connection.assert_hostname, connection.server_hostname} - {None, False, connection.host}:
            raise ssl.SSLError("the node makes HTTPS connections, so a module cannot pin a certificate or another host name")
        connection.sock = _Socket(_origin("https", connection), connection, partial(to_error, connection))
        connection.is_verified = True

    module.HTTPConnection._new_conn, module.HTTPSConnection.connect = new_conn, connect_tls


def adapt_urllib3_wait(module: Any) -> None:
    """botocore waits for `100 Continue` before it sends a body, and goes on if nothing comes. Here nothing can come before the body."""
    wait_for_read = module.wait_for_read
    module.wait_for_read = lambda sock, timeout=None: not isinstance(sock, _Socket) and wait_for_read(sock, timeout)


def adapt_s3transfer(futures: Any) -> None:
    """boto3's managed transfers, such as `upload_file`, run without threads."""
    futures.BoundedExecutor.EXECUTOR_CLS = futures.NonThreadedExecutor
