"""The guest's `ssl` module. It has the names that HTTP clients need, and no TLS: the node makes HTTPS connections.

The node always verifies the server against its own CA certificates. A request whose context asks for more fails.
"""

from __future__ import annotations

import enum
import os
import socket
import warnings
from typing import Any, NoReturn

OPENSSL_VERSION, OPENSSL_VERSION_INFO, OPENSSL_VERSION_NUMBER = "numax", (0, 0, 0, 0, 0), 0
warnings.filterwarnings("ignore", message="urllib3 v2.* only supports OpenSSL")

HAS_ALPN = HAS_SNI = HAS_TLSv1_2 = HAS_TLSv1_3 = HAS_NEVER_CHECK_COMMON_NAME = True
PROTOCOL_TLS = PROTOCOL_SSLv23 = 2
PROTOCOL_TLSv1_2, PROTOCOL_TLS_CLIENT, PROTOCOL_TLS_SERVER = 5, 16, 17
OP_NO_SSLv2, OP_NO_TICKET, OP_NO_COMPRESSION = 0, 1 << 14, 1 << 17
OP_NO_SSLv3, OP_NO_TLSv1, OP_NO_TLSv1_1 = 1 << 25, 1 << 26, 1 << 28
VERIFY_DEFAULT, VERIFY_X509_STRICT, VERIFY_X509_TRUSTED_FIRST, VERIFY_X509_PARTIAL_CHAIN = 0, 1 << 5, 1 << 15, 1 << 19

VerifyMode = enum.IntEnum("VerifyMode", {"CERT_NONE": 0, "CERT_OPTIONAL": 1, "CERT_REQUIRED": 2})
CERT_NONE, CERT_OPTIONAL, CERT_REQUIRED = VerifyMode
Purpose = enum.Enum("Purpose", ["SERVER_AUTH", "CLIENT_AUTH"])
TLSVersion = enum.IntEnum(
    "TLSVersion", {"MINIMUM_SUPPORTED": -2, "MAXIMUM_SUPPORTED": -1, "TLSv1": 769, "TLSv1_1": 770, "TLSv1_2": 771, "TLSv1_3": 772}
)


class SSLError(OSError): ...
class SSLCertVerificationError(SSLError, ValueError): ...
class SSLEOFError(SSLError): ...
class SSLSyscallError(SSLError): ...
class SSLWantReadError(SSLError): ...
class SSLWantWriteError(SSLError): ...
class SSLZeroReturnError(SSLError): ...


CertificateError = SSLCertVerificationError


def _no_tls(*_args: object, **_options: object) -> NoReturn:
    raise SSLError("numax has no TLS on sockets. HTTPS works with urllib, requests, httpx and numax.fetch, under `network.outbound`")


_PUBLIC_BUNDLES = {"/packages/botocore/cacert.pem", "/packages/certifi/cacert.pem", "/packages/stripe/data/ca-certificates.crt"}
"""The packages' copies of the public CAs, which they bring for systems without them. Any other file may be meant to trust fewer."""

_OWN_CAS = (
    "its own CA certificates. Remove that setting from the module, also SSL_CERT_FILE, SSL_CERT_DIR or REQUESTS_CA_BUNDLE. "
    "To trust a private CA, set SSL_CERT_FILE in the environment of the numax process, not with --env"
)


class SSLSocket(socket.socket):
    __init__ = _no_tls


class SSLObject:
    __init__ = _no_tls


class MemoryBIO:
    __init__ = _no_tls


class SSLContext:
    """Records the settings that the node cannot honour."""

    verify_flags, options = VERIFY_DEFAULT, 0
    minimum_version, maximum_version = TLSVersion.TLSv1_2, TLSVersion.MAXIMUM_SUPPORTED
    post_handshake_auth = None
    wrap_socket = wrap_bio = _no_tls
    _unsupported = ""
    _has_public_cas = False

    def __init__(self, protocol: int = PROTOCOL_TLS) -> None:
        self.protocol = protocol
        self.check_hostname = protocol == PROTOCOL_TLS_CLIENT
        self.verify_mode = CERT_REQUIRED if self.check_hostname else CERT_NONE

    def load_verify_locations(self, cafile: Any = None, capath: Any = None, cadata: Any = None) -> None:
        if capath or cadata or (cafile and os.path.normpath(os.fsdecode(cafile)) not in _PUBLIC_BUNDLES):
            self._unsupported = _OWN_CAS
        elif cafile:
            self._has_public_cas = True

    def load_cert_chain(self, certfile: Any, keyfile: Any = None, password: Any = None) -> None:
        self._unsupported = "a client certificate"

    def load_default_certs(self, purpose: Purpose = Purpose.SERVER_AUTH) -> None:
        """The node has them, unless the module's environment names others."""
        self.load_verify_locations(os.environ.get("SSL_CERT_FILE"), os.environ.get("SSL_CERT_DIR"))
        self._has_public_cas = True

    set_default_verify_paths = load_default_certs

    def set_alpn_protocols(self, protocols: list[str]) -> None:
        """The node speaks HTTP/1.1."""

    def set_ciphers(self, ciphers: str) -> None:
        """The node chooses them."""

    def check_supported(self) -> None:
        """Raises if the node's connection would be less strict than this context. Only numax has this method."""
        unsupported = "a minimum of TLS 1.3" if self.minimum_version == TLSVersion.TLSv1_3 else self._unsupported
        verifies = self.check_hostname or self.verify_mode != CERT_NONE
        if verifies and not self._has_public_cas and not unsupported:
            unsupported = "a context without CA certificates. Use ssl.create_default_context()"
        if unsupported:
            raise SSLError(f"the node makes HTTPS connections, so a module cannot use {unsupported}")


def create_default_context(purpose: Purpose = Purpose.SERVER_AUTH, **locations: Any) -> SSLContext:
    context = SSLContext(PROTOCOL_TLS_CLIENT)
    if any(locations.values()):
        context.load_verify_locations(**locations)
    else:
        context.load_default_certs()
    return context


def _create_unverified_context(protocol: int = PROTOCOL_TLS, **locations: Any) -> SSLContext:
    context = SSLContext(protocol)
    context.load_verify_locations(**locations)
    return context


_create_default_https_context, _create_stdlib_context = create_default_context, _create_unverified_context
