"""Small additions to the standard library: key derivation by the host, and time zones."""

from __future__ import annotations

from typing import Any

from wit_world.imports import crypto

from numax._values import unsigned
from numax.errors import Invalid, call

HASHES = {"sha1": ("SHA-1", 20), "sha256": ("SHA-256", 32), "sha384": ("SHA-384", 48), "sha512": ("SHA-512", 64)}
"""The host's name for each hash, and its size in bytes."""


def _derive(function: Any, *arguments: object, **numbers: int) -> bytes:
    try:
        for name, number in numbers.items():
            if unsigned(number, 32, name) == 0:
                raise ValueError(f"{name} must be greater than 0")
        return bytes(call(function, *arguments, *numbers.values()))
    except Invalid as error:
        raise ValueError(error.detail) from None


def pbkdf2_hmac(hash_name: str, password: bytes, salt: bytes, iterations: int, dklen: int | None = None) -> bytes:
    """PBKDF2 with HMAC, computed by the node."""
    known = HASHES.get(hash_name.lower().replace("-", ""))
    if known is None:
        raise ValueError(f"unsupported hash type {hash_name}: numax has PBKDF2 with {', '.join(HASHES)}")
    name, size = known
    secret = bytes(memoryview(password)), bytes(memoryview(salt))
    return _derive(crypto.pbkdf2, name, *secret, iterations=iterations, dklen=size if dklen is None else dklen)


def scrypt(password: bytes, *, salt: bytes, n: int, r: int, p: int, maxmem: int = 0, dklen: int = 64) -> bytes:
    """scrypt, computed by the node. As in CPython, `maxmem` defaults to 32 MiB."""
    if 128 * r * (n + p + 2) > (maxmem or 32 << 20):
        raise ValueError("memory limit exceeded: raise maxmem")
    return _derive(crypto.scrypt, bytes(memoryview(password)), bytes(memoryview(salt)), n=n, r=r, p=p, dklen=dklen)


def adapt_hashlib(hashlib: Any) -> None:
    hashlib.pbkdf2_hmac, hashlib.scrypt = pbkdf2_hmac, scrypt
    hashlib.__all__ += ("pbkdf2_hmac", "scrypt")


def adapt_zoneinfo(zoneinfo: Any) -> None:
    """A search path is much faster than the fallback through `importlib.resources`."""
    zoneinfo.reset_tzpath([*zoneinfo.TZPATH, "/packages/tzdata/zoneinfo", "/python/tzdata/zoneinfo"])
