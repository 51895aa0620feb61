"""Read-only queries, in SQLite's dialect, on the tables that the policy declares under `[tables]` and `[database]`."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any, NamedTuple, TypeAlias

from numax import _host
from numax._values import text
from numax.errors import Invalid, call, query_error

Parameter: TypeAlias = None | bool | int | float | str | bytes | bytearray | memoryview
"""What a placeholder takes. A `bool` binds as 1 or 0."""

_decode = json.JSONDecoder().raw_decode


def _cell(x: Parameter, number: int) -> Any:
    """A parameter as the host takes it."""
    what = f"parameter {number} of the query"
    if x is None:
        return _host.sql.Value_Null()
    if isinstance(x, str):
        return _host.sql.Value_Text(value=text(x, what))
    if isinstance(x, int):
        if not -(2**63) <= x < 2**63:
            raise Invalid(f"{what} must be between -2**63 and 2**63-1")
        return _host.sql.Value_Integer(value=int(x))
    if isinstance(x, float):
        return _host.sql.Value_Real(value=float(x))
    if isinstance(x, (bytes, bytearray, memoryview)):
        return _host.sql.Value_Blob(value=bytes(x))
    hint = "; pass each parameter as an argument of its own" if isinstance(x, (tuple, list, dict)) else ""
    raise TypeError(f"{what} must be a str, int, float, bool, bytes or None, not {type(x).__name__}{hint}")


def _arguments(statement: str, parameters: Sequence[Parameter]) -> tuple[str, list[Any]]:
    """A statement and its parameters as the host takes them."""
    return text(statement, "a statement"), [_cell(x, number) for number, x in enumerate(parameters, 1)]


def _cells(row: list[Any]) -> list[Any]:
    """The values of a row that the host has not packed as JSON."""
    return [getattr(cell, "value", None) for cell in row]


def _run(function: Any, statement: str, parameters: tuple[Parameter, ...], *more: str) -> Any:
    arguments = _arguments(statement, parameters)
    try:
        return call(function, *arguments, *more)
    except Invalid as error:
        query_error(error, parameters)
        raise


class LiveQuery(NamedTuple):
    """A query for `follow`. Creating it runs nothing."""

    statement: str
    parameters: tuple[Parameter, ...]

    def _follow(self, key: str | None) -> None:
        if key is None:
            _run(_host.sql.follow, self.statement, self.parameters)
        else:
            _run(_host.sql.follow_keyed, self.statement, self.parameters, text(key, "the key of a live query"))


class Sql:
    """The type of `sql`."""

    def __call__(self, statement: str, *parameters: Parameter) -> list[dict[str, Any]]:
        """Runs one SELECT statement, with one parameter for each placeholder, and returns one dictionary for each row.

        A cell is None, an `int`, a `float`, a `str` or `bytes`. A `json` column is text. Raises `Invalid` for any other statement,
        for two columns with one name, and for a result above 10,000 rows or 4 MiB. It sees the writes of its own turn.
        """
        result = _run(_host.sql.query_packed, statement, parameters).value
        if isinstance(result, str):
            rows: list[dict[str, Any]] = _decode(result)[0]
            return rows
        columns = result.columns
        if len(set(columns)) < len(columns):
            raise query_error(Invalid(f"the result has two columns named {max(columns, key=columns.count)!r}; rename one with AS"), ())
        return [dict(zip(columns, _cells(row), strict=True)) for row in result.rows]

    def live(self, statement: str, *parameters: Parameter) -> LiveQuery:
        """Names a query for `follow`."""
        return LiveQuery(statement, parameters)

    def search_terms(self, text: str) -> str:
        """Turns a user's text into a value for `MATCH` that finds the rows with all of its words.

        The last word can be the start of a longer one. Nothing in the text is an operator, and a text without words matches no row.
        """
        if not isinstance(text, str):
            raise TypeError(f"a search text must be a str, not {type(text).__name__}")
        cleaned = "".join(" " if c == "\0" or "\ud800" <= c <= "\udfff" else c for c in text)
        return '"' + '" "'.join(cleaned.replace('"', '""').split()) + '"*'


sql = Sql()
