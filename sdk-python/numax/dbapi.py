"""A DB-API 2.0 driver (PEP 249) for the database that the policy declares under `[database]`.

It follows `sqlite3`, and raises that module's exceptions. The first write begins a transaction, which must end before the turn does.
"""

from __future__ import annotations

import re
import sqlite3
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from sqlite3.dbapi2 import (
    Binary, DatabaseError, DataError, Date, DateFromTicks, Error, IntegrityError, InterfaceError, InternalError, NotSupportedError,
    OperationalError, ProgrammingError, Time, TimeFromTicks, Timestamp, TimestampFromTicks, Warning,
)
from typing import Any, TypeAlias

from numax import _host, errors
from numax.queries import _arguments, _cells, _decode

__all__ = [
    "Binary", "Connection", "Cursor", "DataError", "DatabaseError", "Date", "DateFromTicks", "Error", "IntegrityError", "InterfaceError",
    "InternalError", "NotSupportedError", "OperationalError", "ProgrammingError", "Row", "Time", "TimeFromTicks", "Timestamp",
    "TimestampFromTicks", "Warning", "apilevel", "connect", "paramstyle", "sqlite_version", "sqlite_version_info", "threadsafety",
]

apilevel = "2.0"
paramstyle = "qmark"
threadsafety = 1

sqlite_version_info = (3, 46, 0)
"""Every node has at least this version. Libraries ask for it at the top level, which cannot call the node."""
sqlite_version = ".".join(map(str, sqlite_version_info))

Parameters: TypeAlias = Sequence[Any] | Mapping[str, Any]
"""A sequence for `?`, or a mapping for `:name`."""

_COMMENT = r"--[^\n]*|/\*.*?\*/"
_QUOTED = r"""'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]"""
_TOKEN = re.compile(rf"{_COMMENT}|{_QUOTED}|([:@$]?\w[\w$]*)", re.DOTALL)
_WRITES = ("INSERT", "UPDATE", "DELETE", "REPLACE")
_PLAIN = (type(None), int, float, str, bytes)

_FAILURES: dict[int, type[Error]] = {2: InternalError, 18: DataError, 19: IntegrityError, 20: IntegrityError, 25: ProgrammingError}
"""The exception for SQLite's primary result codes. The others are an `OperationalError`."""

_REFUSALS: dict[type[errors.NumaxError], Callable[[str], Exception]] = {
    kind: type(base.__name__, (kind, base), {"__module__": __name__})
    for kind, base in (
        (errors.Denied, OperationalError), (errors.Invalid, ProgrammingError), (errors.Quota, OperationalError),
        (errors.Unavailable, OperationalError),
    )
}
"""A refusal of the node is an error of the DB-API too. It keeps its HTTP status."""


class _Transaction(threading.local):
    """The call's one transaction. On a test node, each concurrent call has a thread."""

    owner: Connection | None = None
    """The connection that began it. It can have ended since, with its call or with a rollback of the turn."""


_transaction = _Transaction()


def _words(statement: str) -> Iterator[str]:
    """The keywords, names and named placeholders outside comments and quotes."""
    return (token[1] for token in _TOKEN.finditer(statement) if token[1])


def _verb(statement: str) -> str:
    """The keyword that says what the statement does."""
    words = map(str.upper, _words(statement))
    verb = next(words, "")
    if verb == "WITH":
        # `replace` is also a function, so INTO stands for INSERT and REPLACE.
        verb = next((word for word in words if word in ("INTO", "UPDATE", "DELETE")), "SELECT")
    return "INSERT" if verb == "INTO" else verb


def _positional(statement: str, parameters: Parameters) -> list[Any]:
    if isinstance(parameters, Mapping):
        # SQLite numbers the names in the order of their first use.
        names = dict.fromkeys(word for word in _words(statement) if word[0] in ":@$")
        try:
            parameters = [parameters[name[1:]] for name in names]
        except KeyError as error:
            raise ProgrammingError(f"the parameter {error} has no value") from None
    return [x if type(x) in _PLAIN else sqlite3.adapt(x, sqlite3.PrepareProtocol, x) for x in parameters]


def _execute(statement: str, parameters: Sequence[Any] = ()) -> Any:
    """Returns the record `changed` of wit/database.wit."""
    try:
        result = errors.call(_host.database.execute_packed, *_arguments(statement, parameters)).value
    except errors.NumaxError as error:
        raise _REFUSALS[type(error)](error.detail) from None
    except TypeError as error:
        raise ProgrammingError(str(error).partition(";")[0]) from None  # The hint behind it is for `numax.sql`.
    if hasattr(result, "code"):
        failure = _FAILURES.get(result.code & 0xFF, OperationalError)(result.message)
        failure.sqlite_errorcode = result.code
        raise failure
    return result


def _control(statement: str, harmless: str) -> bool:
    """Begins or ends the transaction. Returns False if SQLite's error contains the text `harmless`."""
    try:
        _execute(statement)
    except OperationalError as error:
        if harmless not in str(error):
            raise
        return False
    return True


class Row(tuple[Any, ...]):
    """With `connection.row_factory = Row`, a row also takes a column's name as its index."""

    _names: list[str]

    def __new__(cls, cursor: Cursor, cells: Iterable[Any]) -> Row:
        row = super().__new__(cls, cells)
        row._names = [column[0] for column in cursor.description or ()]
        return row

    def keys(self) -> list[str]:
        """The names of the columns."""
        return list(self._names)

    def __getitem__(self, key: Any) -> Any:
        if not isinstance(key, str):
            return super().__getitem__(key)
        for name, cell in zip(self._names, self, strict=True):
            if name.lower() == key.lower():
                return cell
        raise IndexError(f"the row has no column {key!r}")


class Connection:
    """Creating one calls nothing, so the top level can do it. `with connection:` commits, or rolls back after an exception."""

    def __init__(self, isolation_level: str | None = "") -> None:
        self.isolation_level = isolation_level
        """What follows BEGIN, such as "IMMEDIATE". With None, a write begins no transaction."""
        self.row_factory: Callable[[Any, Any], Any] | None = None
        """Makes a row from the cursor and a tuple."""
        self._is_closed = False

    def cursor(self) -> Cursor:
        """A new cursor."""
        return Cursor(self)

    def execute(self, statement: str, parameters: Parameters = ()) -> Cursor:
        """`Cursor.execute` on a new cursor."""
        return self.cursor().execute(statement, parameters)

    def executemany(self, statement: str, rows: Iterable[Parameters]) -> Cursor:
        """`Cursor.executemany` on a new cursor."""
        return self.cursor().executemany(statement, rows)

    def commit(self) -> None:
        """Ends this connection's transaction, if it has one. Its writes belong to the turn, so a 5xx response still rolls them back."""
        self._end("COMMIT")

    def rollback(self) -> None:
        """Rolls this connection's transaction back, if it has one."""
        self._end("ROLLBACK")

    def close(self) -> None:
        """Rolls back what is not committed."""
        if not self._is_closed:
            self.rollback()
            self._is_closed = True

    def create_function(self, *_arguments: object, **_options: object) -> None:
        """Does nothing, because SQL runs in the node. A statement that calls the function fails."""

    def __enter__(self) -> Connection:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        self._end("ROLLBACK" if kind else "COMMIT")

    def _check_open(self) -> None:
        if self._is_closed:
            raise ProgrammingError("Cannot operate on a closed database.")  # SQLAlchemy looks for this text.

    def _begin(self) -> None:
        if self.isolation_level is None:
            return
        # Only the node knows whether the transaction is still open, so each write asks it.
        if _control(f"BEGIN {self.isolation_level}", "within a transaction"):
            _transaction.owner = self
        elif _transaction.owner is not self:
            # As in SQLite. If both wrote, the rollback of one would silently undo the writes of the other.
            raise OperationalError("database is locked: another connection has an open transaction; commit that first")

    def _end(self, statement: str) -> None:
        self._check_open()
        if _transaction.owner is self:
            _control(statement, "no transaction is active")
            _transaction.owner = None


class Cursor:
    """Runs statements, and holds the whole result of the last one. A cell is None, an `int`, a `float`, a `str` or `bytes`."""

    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        self.row_factory = connection.row_factory
        self.arraysize = 1
        self.description: tuple[tuple[str, None, None, None, None, None, None], ...] | None = None
        """One entry for each column, which starts with its name."""
        self.rowcount = -1
        """How many rows the last write has changed, or -1 after another statement."""
        self.lastrowid: int | None = None
        """The INTEGER PRIMARY KEY of the last row that this cursor has inserted."""
        self._rows: Iterator[list[Any]] = iter(())

    def execute(self, statement: str, parameters: Parameters = ()) -> Cursor:
        """Runs one statement. SQLite's errors have the extended result code in `sqlite_errorcode`."""
        return self.executemany(statement, [parameters])

    def executemany(self, statement: str, rows: Iterable[Parameters]) -> Cursor:
        """Runs one statement once for each set of parameters."""
        self.connection._check_open()
        verb = _verb(statement)
        self.description = None
        self.rowcount = 0 if verb in _WRITES else -1
        self._rows = iter(())
        # Unlike in `sqlite3`, a savepoint is always inside the transaction. Otherwise its release would commit.
        if verb in _WRITES or verb == "SAVEPOINT":
            self.connection._begin()
        for parameters in rows:
            result = _execute(statement, _positional(statement, parameters))
            cells = result.rows.value
            self._rows = iter(_decode(cells)[0]) if isinstance(cells, str) else map(_cells, cells)
            self.description = tuple((name, None, None, None, None, None, None) for name in result.columns) or None
            if result.last_id is not None:
                self.lastrowid = result.last_id
            if verb in _WRITES:
                self.rowcount += result.changes
        if verb == "BEGIN" or (verb == "SAVEPOINT" and _transaction.owner is None):
            _transaction.owner = self.connection
        return self

    def fetchone(self) -> Any:
        """The next row, or None."""
        return next(self, None)

    def fetchmany(self, size: int | None = None) -> list[Any]:
        """The next rows, by default at most `arraysize`."""
        return list(islice(self, self.arraysize if size is None else size))

    def fetchall(self) -> list[Any]:
        """The remaining rows."""
        return list(self if self.row_factory else map(tuple, self._rows))

    def close(self) -> None:
        """Drops the remaining rows."""
        self._rows = iter(())

    def setinputsizes(self, _sizes: object) -> None:
        """Does nothing."""

    def setoutputsize(self, _size: object, _column: object = None) -> None:
        """Does nothing."""

    def __iter__(self) -> Cursor:
        return self

    def __next__(self) -> Any:
        cells = tuple(next(self._rows))
        return self.row_factory(self, cells) if self.row_factory else cells


def connect(*, isolation_level: str | None = "") -> Connection:
    """A connection to the module's database. All connections of a call see the same transaction, and one at a time can write."""
    return Connection(isolation_level)
