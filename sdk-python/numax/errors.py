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
    _public = "internal error"

    def __init__(self, detail: str) -> None:
        super().__init__(self._status, f"{self.code}: {detail}")
        self.detail = detail
        self.public_message = self._public
        """A text for the client. Unlike `detail`, it names no nodes, flags, policy lines or SQL."""


class Denied(NumaxError, PermissionError):
    """The module's policy does not grant this. `detail` is the line that would."""

    code, _status, _public = "denied", 403, "denied"


class Invalid(NumaxError, ValueError):
    """An argument breaks a limit. It will not work later either. The status is 500, or 400 for a wrong search text."""

    code, _status, _public = "invalid", 500, "internal error"


class Quota(NumaxError):
    """A quota of the module's policy is used up for now."""

    code, _status, _public = "quota", 429, "over quota; try again later"


class Unavailable(NumaxError):
    """The node cannot do this at present."""

    code, _status, _public = "unavailable", 503, "temporarily unavailable; try again"


_BAD_VALUES = (
    "fts5", "unterminated string", "unknown special query", "expected integer",
    "LIKE or GLOB pattern too complex", "datatype mismatch",
)
"""How SQLite's errors begin for a search text, a pattern or a LIMIT that it cannot use."""


def query_error(error: Invalid, parameters: tuple[object, ...]) -> Invalid:
    """Gives a query's error the status 400 if a parameter is wrong. Only SQLite can validate a client's search text."""
    # A search for `e-mail` or `to:ada` names a column.
    column = error.detail.removeprefix("no such column: ")
    is_searched = column != error.detail and any(isinstance(x, str) and column in x for x in parameters)
    is_value = is_searched or (bool(parameters) and error.detail.startswith(_BAD_VALUES))
    if is_value:
        error.status = 400
        error.public_message = "invalid search text or value"
    return error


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
