"""Errors, and the answers that they become."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

from numax import _host

T = TypeVar("T")


class HttpError(Exception):
    """An error that becomes this answer. What the turn wrote is taken back."""

    def __init__(self, status: int, message: str = "") -> None:
        super().__init__(message)
        self.status = status


class NumaxError(HttpError):
    """A call was refused. If a handler does not catch it, it is logged and answered with `status`."""

    code = ""
    """"denied", "invalid", "quota" or "unavailable": who can help is the operator, the caller, time, or the node."""
    _status = 500

    def __init__(self, detail: str) -> None:
        super().__init__(self._status, f"{self.code}: {detail}")
        self.detail = detail


class Denied(NumaxError, PermissionError):
    """The module's policy does not grant this. `detail` is the line that would."""

    code, _status = "denied", 403


class Invalid(NumaxError, ValueError):
    """An argument breaks a limit. It will not work later either."""

    code, _status = "invalid", 400


class Quota(NumaxError):
    """A quota of the module's policy is used up for now."""

    code, _status = "quota", 429


class Unavailable(NumaxError):
    """The node cannot do this at present."""

    code, _status = "unavailable", 503


_KINDS: dict[str, type[NumaxError]] = {f"Error_{kind.__name__}": kind for kind in (Denied, Invalid, Quota, Unavailable)}


def call(f: Callable[..., T], *args: Any) -> T:
    """Calls the host."""
    try:
        return f(*args)
    except _host.Err as error:
        kind = _KINDS.get(type(error.value).__name__)
        if kind is None:
            raise
        refused = kind(error.value.value)
    raise refused
