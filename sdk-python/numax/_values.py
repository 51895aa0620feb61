"""Checks and conversions before a value crosses into the host. They are needed, not a courtesy: at the border a negative
number, one above 64 bits, half of a surrogate pair or a value of a wrong type does not raise, it ends the instance. A wrong
type is a `TypeError`, as everywhere in Python; a value out of range is what it is when the host finds it, `Invalid`, so a
handler need not care who found it."""

from __future__ import annotations

import json
from typing import Any, Protocol, TypeAlias

from numax.errors import Invalid

Data: TypeAlias = bytes | bytearray | memoryview | str
"""What is stored: bytes, or a text in UTF-8. Anything else goes as `Json(x)`."""


class Timedelta(Protocol):
    """A `datetime.timedelta`. Importing that module would add it to every component."""

    def total_seconds(self) -> float: ...


Duration: TypeAlias = float | Timedelta
"""Seconds, or a `timedelta`."""


class Value(bytes):
    """Bytes that can read themselves. In JSON they show as their text."""

    def text(self) -> str:
        """The text; what is not UTF-8 in it becomes U+FFFD."""
        return self.decode(errors="replace")

    def json(self) -> Any:
        """What the JSON says; a `ValueError` if it is none."""
        return json.loads(self)


def value(given: bytes | None) -> Value | None:
    """What the host gave."""
    return None if given is None else Value(given)


def _shown(x: Any) -> Any:
    if isinstance(x, Value):
        return x.text()
    raise TypeError(f"{type(x).__name__} has no form in JSON")


_ENCODER = json.JSONEncoder(default=_shown, ensure_ascii=False, allow_nan=False, separators=(",", ":"))

_c_encoder: Any = vars(json.encoder).get("c_make_encoder")
"""What `_ENCODER` calls in the end. For a small value, the way there takes longer than the encoding."""


def dumps(x: Any) -> str:
    """JSON without needless spaces."""
    if _c_encoder is None:
        return _ENCODER.encode(x)
    return "".join(_c_encoder({}, _shown, json.encoder.encode_basestring, None, ":", ",", False, False, False)(x, 0))


def Json(x: Any) -> Value:  # noqa: N802
    """Anything as JSON, to be stored: strings too, which stand between quotation marks then."""
    return Value(data(dumps(x), "what becomes JSON"))


def unsigned(value: int, bits: int, what: str) -> int:
    """A number of so many bits."""
    if not isinstance(value, int) or isinstance(value, bool):
        raise TypeError(f"{what} must be an int, not {type(value).__name__}")
    if not 0 <= value < 1 << bits:
        raise Invalid(f"{what} is {value}; it must be between 0 and 2**{bits}-1")
    return value


def milliseconds(duration: Duration, what: str) -> int:
    """A duration as the host takes it. The host checks its own range."""
    seconds = duration.total_seconds() if hasattr(duration, "total_seconds") else duration
    if not isinstance(seconds, (int, float)) or isinstance(seconds, bool):
        raise TypeError(f"{what} must be seconds or a timedelta, not {type(duration).__name__}")
    if not 0 <= seconds < 2**53:
        raise Invalid(f"{what} is {seconds} s; it must be between 1 ms and 3,650 days")
    return round(seconds * 1000)


def text(value: str, what: str) -> str:
    """A text that has a UTF-8 form: no lone surrogates."""
    if type(value) is str and value.isascii():
        return value
    if not isinstance(value, str):
        raise TypeError(f"{what} must be a str, not {type(value).__name__}")
    data(value, what)
    return str(value)


def data(value: Data, what: str = "the value") -> bytes:
    """Bytes as they are, or a text in UTF-8."""
    if not isinstance(value, str):
        if isinstance(value, (bytes, bytearray, memoryview)):
            return bytes(value)
        raise TypeError(f"{what} must be a str, bytes or Json(…), not {type(value).__name__}")
    try:
        return value.encode()
    except UnicodeEncodeError as error:
        half = f"its character {error.start} (U+{ord(value[error.start]):04X}) is half of a surrogate pair"
    raise Invalid(f"{what} must be Unicode text; {half}")
