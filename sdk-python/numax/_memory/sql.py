"""The interface `sql` of a test node. Each query gets a new database with the tables that it names."""

from __future__ import annotations

import re
from contextlib import closing
from types import SimpleNamespace
from typing import Any, NoReturn

from numax._limits import case, refuse, size
from numax._memory import access
from numax._memory.declarations import Table, policy_tables
from numax._memory.derive import derive
from numax._memory.search import with_search_terms, without_separators
from numax._memory.statement import NO_SELECT, check_program, checked_statement, with_strict_names
from numax._node import Memory

MAX_ROWS, MAX_BYTES = 10_000, 4 << 20

MAX_STEPS = 100_000_000
"""Instructions of SQLite after which a query counts as endless. They take some seconds."""

Value_Null, Value_Integer, Value_Real, Value_Text, Value_Blob = map(case, ("Null", "Integer", "Real", "Text", "Blob"))


def _tables(node: Memory) -> list[Table]:
    if node.policy:
        node.tables, node.policy = policy_tables(node.policy), None
    return node.tables


def _has_uncommitted_writes(table: Table, node: Memory) -> bool:
    return node.calls > 0 and any(table.id_of(write.family, write.key) is not None for write in node.log[node.committed :])


def _as_text(x: object) -> str:
    return x.decode(errors="replace") if isinstance(x, bytes) else str(x)


def _result(cursor: Any) -> SimpleNamespace:
    rows, total = [], 0
    for row in cursor:
        rows.append([SimpleNamespace(value=cell) for cell in row])
        total += sum(size(cell) if isinstance(cell, (str, bytes)) else 8 for cell in row)
        if len(rows) > MAX_ROWS or total > MAX_BYTES:
            refuse(f"a result has at most {MAX_ROWS} rows and 4 MiB; add a LIMIT")
    return SimpleNamespace(columns=[column[0] for column in cursor.description or ()], rows=rows)


def _refuse_failed(message: str, stale: list[Table]) -> NoReturn:
    if message == "interrupted":
        refuse(f"the query has run for {MAX_STEPS} steps; a real node stops it at cpu_ms_per_run", "Quota")
    if missing := re.match(r"no such table: (?:main\.)?(\w+)", message.lower()):
        for table in stale:
            if missing[1] in map(str.lower, table.names):
                refuse(f'this turn has written to the table "{table.name}", and a query cannot see that; commit first')
        if not Memory.here.tables:
            refuse(f"{message}; this test node has no tables, so pass it `policy` or `tables`")
    refuse(NO_SELECT if "readonly" in message else message)


def _run(statement: str, parameters: list[Any], is_live: bool) -> SimpleNamespace:
    try:
        import sqlite3
    except ImportError as error:
        raise RuntimeError("a test node needs the module sqlite3 for queries, and this Python was built without it") from error
    node, checked = Memory.here, checked_statement(statement, len(parameters))
    named = [table for table in _tables(node) if table.name.lower() in statement.lower()]
    # The database lacks these tables, so SQLite itself finds out whether the query reads one.
    stale = [table for table in named if not is_live and _has_uncommitted_writes(table, node)]
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as database:
        for table in named:
            if table not in stale:
                derive(database, table, node)
        database.execute("PRAGMA query_only = ON")
        database.set_progress_handler(lambda: 1, MAX_STEPS)
        database.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, MAX_BYTES)
        database.text_factory = without_separators
        # SQLite's own functions convert only ASCII.
        database.create_function("lower", 1, lambda x: None if x is None else _as_text(x).lower(), deterministic=True)
        database.create_function("upper", 1, lambda x: None if x is None else _as_text(x).upper(), deterministic=True)
        values = [getattr(cell, "value", None) for cell in parameters]
        try:
            check_program(checked, database.execute(f"EXPLAIN {with_strict_names(checked)}", values).fetchall(), values)
            return SimpleNamespace() if is_live else _result(database.execute(*with_search_terms(checked, values)))
        except sqlite3.Error as error:
            message = str(error)
    _refuse_failed(message, stale)


def query_packed(statement: str, parameters: list[Any]) -> SimpleNamespace:
    return SimpleNamespace(value=_run(statement, parameters, is_live=False))


def follow(statement: str, parameters: list[Any]) -> None:
    _run(statement, parameters, is_live=True)
    access.follow("query", "sql", "", repr((statement, parameters)))
