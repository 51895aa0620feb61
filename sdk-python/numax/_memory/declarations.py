"""The tables of a test node, from the `[tables]` of a policy."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

SOURCES: dict[str, dict[str, str]] = {
    "maps": {}, "fields": {"field": "text"}, "sets": {"element": "text"}, "registers": {},
    "counters": {"value": "integer"}, "pn-counters": {"value": "integer"},
}
"""For each source, the columns that follow `id`."""

TYPES = ("text", "integer", "real", "json", "blob")


class Table(NamedTuple):
    """One `[tables.NAME]`."""

    name: str
    source: str
    pattern: str
    columns: dict[str, str]
    indexes: list[list[str]]
    each: list[str]
    search: list[str]

    @property
    def all_columns(self) -> list[tuple[str, str]]:
        return [("id", "text"), *SOURCES[self.source].items(), *self.columns.items()]

    @property
    def names(self) -> list[str]:
        """Its name, and those of the tables that `each` and `search` add."""
        return [self.name, *(f"{self.name}_{suffix}" for suffix in [*self.each, *(["search"] if self.search else [])])]

    def id_of(self, family: str, key: str) -> str | None:
        """The value of the column `id`, or None if the table does not cover the key."""
        prefix = self.pattern.removesuffix("*")
        is_covered = key.startswith(prefix) if self.pattern.endswith("*") else key == prefix
        return key[len(prefix) :] if is_covered and family == ("maps" if self.source == "fields" else self.source) else None


def _checked_table(name: str, declaration: Mapping[str, Any]) -> Table:
    def demand(holds: bool, rule: str) -> None:
        if not holds:
            raise ValueError(f"the table {name!r} is not valid: {rule}")

    sources = [key for key in declaration if key not in ("columns", "indexes", "each", "search")]
    has_source = len(sources) == 1 and sources[0] in SOURCES and isinstance(declaration[sources[0]], str)
    demand(has_source, f"besides columns, indexes, each and search, it needs exactly one of {', '.join(SOURCES)}")
    columns = dict(declaration.get("columns", {}))
    table = Table(name, sources[0], declaration[sources[0]], columns, *(declaration.get(key, []) for key in ("indexes", "each", "search")))
    names = [column for column, _ in table.all_columns]
    is_word = re.compile("[A-Za-z][A-Za-z0-9_]*").fullmatch
    demand(all(map(is_word, [name, *names])), "a name starts with a letter, and has only letters, digits and _")
    demand(len(set(map(str.lower, names))) == len(names), "two columns have the same name")
    demand(not columns or table.source in ("maps", "fields", "registers"), f"a table of {table.source} has no declared columns")
    demand(all(kind in TYPES for kind in columns.values()), f"the type of a column is one of {', '.join(TYPES)}")
    demand(all(column in names for index in table.indexes for column in index), "each index is a list of its columns")
    demand(all(columns.get(column) == "json" for column in table.each), "`each` lists json columns")
    demand(all(columns.get(column) in ("text", "json") for column in table.search), "`search` lists text and json columns")
    return table


def checked_tables(declarations: Mapping[str, Mapping[str, Any]]) -> list[Table]:
    return [_checked_table(name, declaration) for name, declaration in declarations.items()]


def read_policy(file: str | os.PathLike[str]) -> dict[str, Any]:
    import tomllib  # Python 3.10 lacks it.

    return tomllib.loads(Path(file).read_text(encoding="utf-8-sig"))


def policy_tables(file: str | os.PathLike[str]) -> list[Table]:
    return checked_tables(read_policy(file).get("tables", {}))


def default_policy(module: object) -> Path | None:
    """`policy.toml` beside the module, or in the working directory."""
    folders = (Path(getattr(module, "__file__", None) or ".").parent, Path.cwd())
    return next((folder / "policy.toml" for folder in folders if (folder / "policy.toml").is_file()), None)
