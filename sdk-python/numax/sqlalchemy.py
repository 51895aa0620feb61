"""The dialect behind the address `sqlite+numax://`, for SQLAlchemy 2.

SQLAlchemy finds it by itself. Import this module if the address is not in the source, so that the build knows of the database.
"""

from __future__ import annotations

from typing import Any

from sqlalchemy import URL, NullPool
from sqlalchemy.dialects.sqlite.pysqlite import SQLiteDialect_pysqlite
from sqlalchemy.exc import ArgumentError

from numax import dbapi


class Dialect(SQLiteDialect_pysqlite):  # type: ignore[misc, unused-ignore]
    """SQLAlchemy's dialect for `sqlite3`, on `numax.dbapi`."""

    driver = "numax"
    supports_statement_cache = True

    @classmethod
    def import_dbapi(cls) -> Any:
        return dbapi

    @classmethod
    def get_pool_class(cls, url: URL) -> Any:
        # A connection costs nothing, and a full pool would wait for a thread that does not exist.
        return NullPool

    def create_connect_args(self, url: URL) -> Any:
        if url.host or url.database or url.query:
            raise ArgumentError("the address must be just sqlite+numax://, because [database] in the policy names the database")
        return [], {}

    def get_isolation_level(self, dbapi_connection: Any) -> Any:
        return "SERIALIZABLE"

    def get_isolation_level_values(self, dbapi_connection: Any) -> Any:
        return ["SERIALIZABLE", "AUTOCOMMIT"]

    def set_isolation_level(self, dbapi_connection: Any, level: str) -> None:
        dbapi_connection.isolation_level = None if level == "AUTOCOMMIT" else ""
