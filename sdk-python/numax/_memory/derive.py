"""Creates a table in SQLite, and fills it from the values of a test node."""

from __future__ import annotations

import json
import math
from collections.abc import Iterator
from typing import Any

from numax._memory.declarations import Table
from numax._memory.search import TOKENIZER, indexed, well_formed
from numax._node import Memory


def _parsed(content: bytes) -> Any:
    """The JSON value, or None if it is not valid. It can contain NaN and Infinity, which fit no column."""
    try:
        return json.loads(content.decode())
    except (ValueError, RecursionError):
        return None


def _from_json(value: Any, kind: str) -> Any:
    if value is None:
        return None
    if kind == "json":
        try:
            return well_formed(json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":")))
        except ValueError:
            return None
    if kind == "integer":
        is_whole = isinstance(value, int) or (isinstance(value, float) and value.is_integer())
        return int(value) if is_whole and -(2**63) <= value < 2**63 else None
    if kind == "real":
        return number if type(value) in (int, float) and math.isfinite(number := float(str(value))) else None
    if not isinstance(value, str):
        return None
    return well_formed(value) if kind == "text" else well_formed(value).encode()


def _from_field(content: bytes | None, kind: str) -> Any:
    if content is None or kind == "blob":
        return content
    if kind in ("integer", "real"):
        return _from_json(_parsed(content), kind)
    try:
        return None if kind == "json" and _from_json(_parsed(content), kind) is None else content.decode()
    except UnicodeDecodeError:
        return None


def _members(table: Table, content: bytes) -> list[Any]:
    value = _parsed(content)
    return [_from_json(value.get(name), kind) if isinstance(value, dict) else None for name, kind in table.columns.items()]


def _rows(table: Table, node: Memory) -> Iterator[list[Any]]:
    for (family, key), row in sorted(node.rows.items()):
        id = table.id_of(family, key)
        if id is None or not row:
            continue
        values = {entry: node.read(family, key, entry) for entry in sorted(row)}
        if table.source == "maps":
            yield [id, *(_from_field(values.get(name), kind) for name, kind in table.columns.items())]
        elif table.source == "fields":
            yield from ([id, field, *_members(table, content)] for field, content in values.items())
        elif table.source == "registers":
            yield [id, *_members(table, values[""])]
        elif table.source == "sets":
            yield from ([id, element] for element in values)
        elif table.source == "pn-counters":
            yield [id, min(max(sum(values.values()), -(2**63)), 2**63 - 1)]
        else:
            yield [id, _from_json(sum(values.values()), "integer")]


def _quoted(names: list[str], table: str = "") -> str:
    return ", ".join(f'{table}"{name}"' for name in names)


def derive(database: Any, table: Table, node: Memory) -> None:
    name, key = table.name, ["id", "field"] if table.source == "fields" else ["id"]
    types = [f'"{column}" {"text" if kind == "json" else kind}' for column, kind in table.all_columns]
    database.execute(f'CREATE TABLE "{name}" ({", ".join(types)})')
    database.executemany(f'INSERT INTO "{name}" VALUES ({", ".join("?" * len(types))})', _rows(table, node))
    for number, index in enumerate(table.indexes):
        database.execute(f'CREATE INDEX "_{name}_{number}" ON "{name}" ({_quoted(index)})')
    for column in table.each:
        database.execute(f'CREATE TABLE "{name}_{column}" ({", ".join(types[: len(key)])}, value)')
        database.execute(
            f'INSERT INTO "{name}_{column}" SELECT DISTINCT {_quoted(key, "t.")}, e.atom FROM "{name}" AS t, json_each(t."{column}") AS e '
            f"""WHERE json_type(t."{column}") = 'array' AND e.atom IS NOT NULL"""
        )
    if table.search:
        unindexed = ", ".join(f"{column} UNINDEXED" for column in key)
        database.execute(f'CREATE VIRTUAL TABLE "{name}_search" USING fts5({unindexed}, {_quoted(table.search)}, tokenize = {TOKENIZER})')
        database.create_function("_indexed", 1, indexed)
        texts = ", ".join(f'_indexed("{column}")' for column in table.search)
        database.execute(f'INSERT INTO "{name}_search" SELECT {_quoted(key)}, {texts} FROM "{name}"')
