"""Queries on test nodes, beyond wit/calls.json."""

import tempfile
import unittest
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

from numax import Invalid, Json, Map, Quota, follow, sql, turn
from numax.test import Node

TABLES = {"notes": {"maps": "note:*", "columns": {"title": "text", "tags": "json"}, "each": ["tags"]}}

POLICY = """
[capabilities]
maps = ["o:*"]
[tables.order]
maps = "o:*"
columns = { n = "integer" }
"""


class Queries(unittest.TestCase):
    def setUp(self) -> None:
        # Other test files have registered handlers, which the policy does not grant.
        self.enterContext(mock.patch("numax.events.ask"))

    def test_parameters(self) -> None:
        Node(None, tables=TABLES)
        self.assertEqual(sql("SELECT :a AS a, :b AS b, :a AS c", True, bytearray(b"x")), [{"a": 1, "b": b"x", "c": 1}])
        self.assertEqual(sql("SELECT typeof(?) AS kind", 1.0), [{"kind": "real"}])
        self.assertRaises(Invalid, sql, "SELECT ?", 2**63)
        self.assertRaisesRegex(TypeError, "argument of its own", sql, "SELECT ?", (1,))

    def test_a_query_may_call_the_functions_that_the_host_allows_and_read_no_internal_table(self) -> None:
        Node(None, tables=TABLES)
        self.assertRaisesRegex(Invalid, "cannot call random", sql, "SELECT id FROM notes ORDER BY RANDOM()")
        self.assertRaises(Invalid, sql, "SELECT name FROM sqlite_master")
        self.assertEqual(sql("SELECT rank() OVER (ORDER BY value) AS n FROM json_each(?) WHERE value LIKE '%'", '["a"]'), [{"n": 1}])

    def test_search_terms_find_all_words_and_the_last_as_a_prefix(self) -> None:
        Node(None, tables={"notes": {"maps": "note:*", "columns": {"title": "text"}, "search": ["title"]}})
        Map("note:a")["title"] = "E-mail or dragons 在北京"
        found = ["e-mail drag", ' OR "drag ', "(mail* - ^dragons:", "or\0mail\ud83d", "北京\u3000dr"]
        for text in [*found, "", " ", '"', "*", "drag mail", "mail NOT x", "title:mail"]:
            rows = sql("SELECT id FROM notes_search WHERE notes_search MATCH ?", sql.search_terms(text))
            self.assertEqual(len(rows), text in found, ascii(text))

    def test_a_row_loses_no_column(self) -> None:
        Node(None, tables=TABLES)
        self.assertRaisesRegex(Invalid, "two columns named 'id'", sql, "SELECT 0 AS a, 1 AS id, 2 AS id")

    def test_a_query_sees_the_writes_of_its_turn(self) -> None:
        def write_and_query() -> None:
            Map("note:a")["title"] = "x"
            self.assertEqual(sql("SELECT id FROM notes"), [{"id": "a"}])
            turn.rollback()
            self.assertEqual(sql("SELECT id FROM notes"), [])

        Node(None, tables=TABLES).turn(write_and_query)

    def test_tables_follow_the_merged_values_after_a_partition(self) -> None:
        def tags() -> list[list[str]]:
            return [[row["value"] for row in node.turn(lambda: sql("SELECT value FROM notes_tags"))] for node in (a, b)]

        a, b = Node(None, tables=TABLES), Node(None, tables=TABLES)
        a.turn(lambda: Map("note:a").set("tags", Json(["red"])))
        b.turn(lambda: Map("note:a").set("tags", Json(["blue"])))
        self.assertEqual(tags(), [["red"], ["blue"]])
        a.sync(b)
        self.assertEqual(tags(), [["blue"], ["blue"]])

    def test_a_live_query_is_checked(self) -> None:
        app = SimpleNamespace(http=lambda request: follow(sql.live(f"SELECT {request.route[1]} FROM notes LIMIT ?", 5)))
        node = Node(app, tables=TABLES)
        with mock.patch("traceback.print_exc"):
            self.assertEqual([node.http("GET", path).status for path in ("/title", "/missing")], [204, 500])

    def test_an_endless_query_is_stopped(self) -> None:
        app = SimpleNamespace(run=lambda: sql("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n"))
        with tempfile.TemporaryDirectory() as folder:
            policy = Path(folder, "policy.toml")
            policy.write_text(f"{POLICY}[quotas]\ncpu_ms_per_run = 50\n")
            self.assertRaises(Quota, Node(app, policy=policy).run)

    def test_tables_come_from_a_policy(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            policy = Path(folder, "policy.toml")
            policy.write_text(POLICY)
            for module, options in ((None, {"policy": policy}), (SimpleNamespace(__file__=f"{folder}/app.py"), {})):
                Node(module, **options)
                Map("o:1")["n"] = "2"
                self.assertEqual(sql('SELECT * FROM "order"'), [{"id": "1", "n": 2}])

    def test_a_wrong_declaration_is_refused(self) -> None:
        for table in ({}, {"maps": "a", "sets": "a"}, {"maps": "a", "columns": {'a"': "text"}}, {"maps": "a", "each": ["id"]}):
            self.assertRaisesRegex(ValueError, "the options of the test node", Node, None, tables={"t": table})
        Node(None, tables={})
        self.assertRaisesRegex(Invalid, "has no tables", sql, "SELECT id FROM notes")
