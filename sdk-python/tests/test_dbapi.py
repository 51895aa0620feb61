"""`numax.dbapi` on test nodes. `cargo xtask test --others sqlalchemy` tests the dialect."""

import sqlite3
import tempfile
import unittest
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

from numax import Invalid, dbapi, sql, turn
from numax.test import Node

POLICY = """
[database]
name = "test"
schema = "schema.sql"
[capabilities]
network.serve = true
"""
SCHEMA = "CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, data);"
INSERT = "INSERT INTO users (name) VALUES (?)"


def names():
    return [row["name"] for row in sql("SELECT name FROM users ORDER BY id")]


def in_turn(test):
    return lambda self: self.node().turn(lambda: test(self, dbapi.connect()))


class Driver(unittest.TestCase):
    def node(self, http=None):
        # Other test files have registered handlers, which the policy does not grant.
        self.enterContext(mock.patch("numax.events.ask"))
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "policy.toml").write_text(POLICY)
        (folder / "schema.sql").write_text(SCHEMA)
        return Node(SimpleNamespace(http=http), policy=folder / "policy.toml")

    @in_turn
    def test_cursors_behave_as_those_of_sqlite3(self, db):
        real = sqlite3.connect(":memory:")
        self.addCleanup(real.close)
        real.execute(SCHEMA)
        for statement, parameters in [
            ("INSERT INTO users (name, data) VALUES (?, ?), (?, ?)", ["ada", b"\0\xff", "bob", 2**63 - 1]),
            ("/* :c */ insert into users (name, data) values (:b || ':c', @a + @a) returning id, data", {"a": 0.5, "b": "é"}),
            ("UPDATE users SET name = name || ? WHERE id < 3", [True]),
            ("SELECT a.id, b.id, a.data, NULL FROM users a JOIN users b ON a.id < b.id ORDER BY 1, 2", ()),
            ("SELECT name FROM users WHERE id = 0", ()),
            ("DELETE FROM users WHERE id = 0", ()),
        ]:
            ours, theirs = (
                repr((c.description, c.fetchone(), c.fetchmany(), c.fetchall(), c.rowcount, "into" in statement.lower() and c.lastrowid))
                for c in (db.execute(statement, parameters), real.execute(statement, parameters))
            )
            self.assertEqual(ours, theirs)
        self.assertEqual(db.executemany(INSERT, [["eve"], ["kim"]]).rowcount, 2)
        db.row_factory = dbapi.Row
        row = db.execute("SELECT id, name FROM users WHERE id = 4").fetchone()
        self.assertEqual((row[0], row["NAME"], dict(row)), (4, "eve", {"id": 4, "name": "eve"}))
        db.commit()

    @in_turn
    def test_errors_are_those_of_sqlite3(self, db):
        with self.assertRaisesRegex(sqlite3.IntegrityError, "UNIQUE constraint failed: users.name") as caught, db:
            db.executemany(INSERT, [["ada"], ["ada"]])
        self.assertEqual((caught.exception.sqlite_errorcode, names()), (2067, []))
        self.assertRaises(sqlite3.OperationalError, db.execute, "SELECT * FROM missing")
        for arguments in [("SELECT ?", [object()]), ("SELECT :a", {}), ("DROP TABLE users",)]:
            self.assertRaises(sqlite3.ProgrammingError, db.execute, *arguments)
        self.assertRaises(Invalid, db.execute, "DROP TABLE users")
        db.close()
        self.assertRaises(sqlite3.ProgrammingError, db.execute, "SELECT 1")

    @in_turn
    def test_the_first_write_begins_a_transaction(self, db):
        for statements in [
            ["INSERT INTO users (name) VALUES ('ada')"],
            ["WITH new AS (SELECT 'ada') INSERT INTO users (name) SELECT * FROM new"],
            ["SAVEPOINT a", "INSERT INTO users (name) VALUES ('ada')", "RELEASE a"],
            ["BEGIN IMMEDIATE", "INSERT INTO users (name) VALUES ('ada')"],
        ]:
            for statement in statements:
                db.execute(statement)
            db.rollback()
            self.assertEqual(names(), [], statements)
        db.isolation_level = None
        db.execute(INSERT, ["bob"])
        db.rollback()
        self.assertEqual(names(), ["bob"])

    @in_turn
    def test_another_connection_reads_the_transaction_and_cannot_end_it(self, db):
        db.execute(INSERT, ["ada"])
        other = dbapi.connect()
        self.assertEqual(other.execute("SELECT name FROM users").fetchall(), [("ada",)])
        self.assertRaisesRegex(sqlite3.OperationalError, "database is locked", other.execute, INSERT, ["bob"])
        other.close()
        db.commit()
        self.assertEqual(names(), ["ada"])

    @in_turn
    def test_a_connection_outlives_a_rollback_of_the_turn(self, db):
        db.execute(INSERT, ["ada"])
        turn.rollback()
        db.execute(INSERT, ["bob"])
        db.rollback()
        self.assertEqual(names(), [])
        db.execute(INSERT, ["eve"])
        turn.rollback()
        db.close()

    def test_concurrent_requests_can_share_a_connection(self):
        db = dbapi.connect()

        def http(request):
            with db:
                if db.execute("SELECT count(*) FROM users").fetchone() < (2,):
                    db.execute(INSERT, [request.path])

        node = self.node(http)
        self.assertEqual(node.concurrently(3, lambda n: node.http("PUT", f"/{n}").status), [204] * 3)
        self.assertEqual(len(names()), 2)

    def test_a_write_without_a_majority_is_503(self):
        a, b = (self.node(lambda _: dbapi.connect().execute(INSERT, ["ada"])) for _ in range(2))
        a.sync(b)
        a.cut(b)
        with mock.patch("traceback.print_exc"):
            self.assertEqual(a.http("PUT", "/").status, 503)
