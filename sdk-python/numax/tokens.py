"""Verifies JSON Web Tokens (RFC 7519) against a provider's public keys. The node checks the signature."""

from __future__ import annotations

import binascii
import json
import time
from collections.abc import Mapping
from typing import Any

from numax import _host
from numax._values import Duration
from numax.errors import Denied, HttpError, Invalid, call

MAX_LENGTH = 64 << 10
"""Characters in a token. It bounds the work for a token that nobody has signed."""

MAX_HEADER_BRACKETS = 50
"""Arrays and objects in a header, which is parsed before the signature is checked. Deep nesting would exhaust the guest's stack."""

_ED25519 = ("OKP", "Ed25519", "Ed25519", None, "300506032b6570")
_ALGORITHMS: dict[str, tuple[str, str | None, str, str | None, str]] = {
    "RS256": ("RSA", None, "RSASSA-PKCS1-v1_5", "SHA-256", "300d06092a864886f70d0101010500"),
    "ES256": ("EC", "P-256", "ECDSA", "SHA-256", "301306072a8648ce3d020106082a8648ce3d030107"),
    "EdDSA": _ED25519,
    "Ed25519": _ED25519,
}
"""For each `alg`: the key's `kty` and `crv`, the host's scheme and hash, and the key's AlgorithmIdentifier in DER."""


class InvalidToken(HttpError):
    """The token must not be trusted. If a handler does not catch this, the client gets 401."""

    def __init__(self, reason: str) -> None:
        super().__init__(401, f"invalid token: {reason}")
        self.reason = reason
        """One of "malformed", "unsupported algorithm", "unknown key", "wrong algorithm", "wrong signature", "no expiry", "expired",
        "not yet valid", "wrong issuer" and "wrong audience". After "unknown key", the provider may have new keys."""


def _decode(text: str) -> bytes:
    """Decodes base64url. It refuses every spelling but the usual one, so that a token has no variants that are valid too."""
    data = binascii.a2b_base64(text.replace("-", "+").replace("_", "/") + "==")
    if binascii.b2a_base64(data, newline=False).decode().rstrip("=").replace("+", "-").replace("/", "_") != text:
        raise ValueError("not base64url")
    return data


def _json_object(part: str, max_brackets: int = MAX_LENGTH) -> dict[str, Any]:
    try:
        text = _decode(part).decode()
        value = json.loads(text) if text.count("[") + text.count("{") <= max_brackets else None
    except ValueError:
        value = None
    if not isinstance(value, dict):
        raise InvalidToken("malformed")
    return value


def _der(tag: int, content: bytes) -> bytes:
    size = len(content)
    return bytes([tag, size] if size < 0x80 else [tag, 0x81, size] if size < 0x100 else [tag, 0x82, *divmod(size, 0x100)]) + content


def _public_key(key: Mapping[str, Any], identifier: str) -> bytes:
    """A JWK as a SubjectPublicKeyInfo."""

    def member(name: str) -> bytes:
        if not isinstance(key.get(name), str):
            raise ValueError(f"it has no text in `{name}`")
        return _decode(key[name].rstrip("="))

    def integer(name: str) -> bytes:
        number = int.from_bytes(member(name), "big")
        return _der(0x02, number.to_bytes(number.bit_length() // 8 + 1, "big"))

    if key["kty"] == "RSA":
        bits = _der(0x30, integer("n") + integer("e"))
    elif key["kty"] == "EC":
        bits = b"\x04" + member("x").rjust(32, b"\0") + member("y").rjust(32, b"\0")
    else:
        bits = member("x")
    return _der(0x30, bytes.fromhex(identifier) + _der(0x03, b"\0" + bits))


def _fits(key: Mapping[str, Any], algorithm: str) -> bool:
    """The key decides what it may verify, because whoever sends the token chooses its `alg`."""
    expected = _ALGORITHMS[algorithm]
    return (
        (key.get("kty"), key.get("crv")) == expected[:2]
        and _ALGORITHMS.get(key.get("alg", algorithm)) is expected
        and key.get("use", "sig") == "sig"
        and "verify" in key.get("key_ops", ["verify"])
    )


def _check_signature(header: dict[str, Any], signed: bytes, signature: bytes, keys: list[Mapping[str, Any]]) -> None:
    algorithm = header.get("alg")
    # `crit` names extensions that a verifier must understand, and this one knows none.
    if not isinstance(algorithm, str) or algorithm not in _ALGORITHMS or "crit" in header:
        raise InvalidToken("unsupported algorithm")
    named = [key for key in keys if "kid" not in header or key.get("kid", header["kid"]) == header["kid"]]
    if not named:
        raise InvalidToken("unknown key")
    fitting = [key for key in named if _fits(key, algorithm)]
    if not fitting:
        raise InvalidToken("wrong algorithm")
    _, _, scheme, digest, identifier = _ALGORITHMS[algorithm]
    for key in fitting:
        try:
            if call(_host.crypto.verify, _host.crypto.Scheme(name=scheme, hash=digest), _public_key(key, identifier), signed, signature):
                return
        except ValueError as error:
            detail = error.detail if isinstance(error, Invalid) else error
            raise ValueError(f"cannot use the JWK {key.get('kid', '')!r}: {detail}") from None
    raise InvalidToken("wrong signature")


def _check_times(claims: dict[str, Any], leeway: float) -> None:
    now = time.time()
    if not now:
        # The clock of a module that may not read it stands at 1970, when no token has expired.
        raise Denied("time = true")
    if "exp" not in claims:
        raise InvalidToken("no expiry")
    end, start = claims["exp"], claims.get("nbf", 0)
    if not all(type(moment) in (int, float) and abs(moment) < float("inf") for moment in (end, start)):
        raise InvalidToken("malformed")
    if now - leeway >= end:
        raise InvalidToken("expired")
    if now + leeway < start:
        raise InvalidToken("not yet valid")


def verify_jwt(token: str, keys: Mapping[str, Any], *, issuer: str, audience: str, leeway: Duration = 0) -> dict[str, Any]:
    """Verifies a token that is signed with RS256, ES256 or EdDSA (Ed25519), and returns its claims.

    `keys` is one JWK, or a JWK set with the member `keys`, in which the token's `kid` selects the key. The token must have the
    claim `iss` equal to `issuer`, `audience` in `aud`, and an `exp` in the future. An `nbf` must be in the past. `leeway` allows for
    clocks that differ, in seconds or as a `timedelta`. The policy must grant `time`.

    Raises `InvalidToken` for a token that fails any check, and `ValueError` for a key that cannot be used.
    """
    if not (isinstance(issuer, str) and issuer and isinstance(audience, str) and audience):
        raise TypeError("issuer and audience must be texts that are not empty")
    listed = keys.get("keys", [keys] if "kty" in keys else None) if isinstance(keys, Mapping) else None
    if not isinstance(listed, list) or not all(isinstance(key, Mapping) for key in listed):
        raise TypeError("keys must be a dict: a JWK with the member `kty`, or a JWK set with the member `keys`")
    if not isinstance(token, str) or len(token) > MAX_LENGTH or not token.isascii() or token.count(".") != 2:
        raise InvalidToken("malformed")
    header, payload, encoded = token.split(".")
    try:
        signature = _decode(encoded)
    except ValueError:
        raise InvalidToken("malformed") from None
    _check_signature(_json_object(header, MAX_HEADER_BRACKETS), f"{header}.{payload}".encode(), signature, listed)

    claims = _json_object(payload)
    _check_times(claims, leeway if isinstance(leeway, (int, float)) else leeway.total_seconds())
    if claims.get("iss") != issuer:
        raise InvalidToken("wrong issuer")
    if audience not in (claims["aud"] if isinstance(claims.get("aud"), list) else [claims.get("aud")]):
        raise InvalidToken("wrong audience")
    return claims
