"""A test node enforces the grants of its policy inside handlers."""

import os
import tempfile
import unittest
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import numax
from numax import Denied, Expiring, Invalid, Map, Maps, claims, events, sql
from numax.test import Node

POLICY = """
[capabilities]
maps = { read = ["note:*"], write = ["note:own", "log:*"] }
expiring = { write = ["rate:*"] }
claims = { write = ["name:*"] }
messaging.publish = ["orders.*"]
network.outbound = ["https://*.example.com"]
env = ["SHOP_*"]
"""


class Grants(unittest.TestCase):
    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.policy = Path(folder, "policy.toml")
        self.policy.write_text(POLICY)
        self.enterContext(mock.patch.multiple(events, _timers={}, _watched=[], _subscribed=[]))

    def handle(self, f):
        results = []
        module = SimpleNamespace(run=lambda: results.append(f()))
        node = Node(module, policy=self.policy, fetch=lambda _: "hello", env={"SHOP_A": "1", "OTHER": "2"})
        node.turn(lambda: [Map(key).set("a", "1") for key in ("job:1", "note:1")])
        node.run()
        return results[0]

    def test_a_missing_grant_names_its_policy_line(self):
        for f, line in [
            (lambda: Map("job:1").size(), 'maps = { read = ["job:1"] }'),
            (lambda: Map("note:1").remove("absent"), 'maps = { write = ["note:1"] }'),
            (lambda: Expiring("rate:a").increment(window=1), 'expiring = { read = ["rate:a"] }'),
            (lambda: claims.owner("name:a"), 'claims = { read = ["name:a"] }'),
            (lambda: numax.publish("orders.a.b", ""), 'messaging.publish = ["orders.a.b"]'),
            (lambda: numax.fetch("https://example.org/a"), 'network.outbound = ["https://example.org"]'),
            (numax.id, "time = true"),
        ]:
            with self.assertRaises(Denied) as raised:
                self.handle(f)
            self.assertIn(line, str(raised.exception))

    def test_granted_calls_work(self):
        self.handle(lambda: (Map("log:1").set("a", "1"), Map("log:1").remove("a"), numax.publish("orders.a", "")))
        self.assertTrue(self.handle(lambda: claims.claim("name:a", "ada")))
        self.assertEqual(self.handle(lambda: numax.fetch("https://api.example.com").status), 200)
        self.assertEqual(self.handle(lambda: list(Maps("").keys())), ["note:1"])
        self.assertEqual(self.handle(lambda: (os.getenv("SHOP_A"), os.getenv("OTHER"))), ("1", None))

    def test_a_policy_is_checked_as_on_a_real_node(self):
        self.assertEqual(Node(SimpleNamespace(http=lambda _: "hello"), policy=self.policy).http("GET", "/").status, 403)
        self.policy.write_text("[capabilities]\nmap = ['*']")
        self.assertRaisesRegex(ValueError, "policy.toml:2", Node, None, policy=self.policy)

    def test_a_node_has_the_policy_of_its_modules_project(self):
        shop = self.policy.parent / "shop"
        (shop / "src").mkdir(parents=True)
        (shop / "pyproject.toml").touch()
        module = SimpleNamespace(__file__=str(shop / "src/app.py"), http=lambda _: "hello")
        self.assertEqual(Node(module).http("GET", "/").status, 200)
        self.policy.rename(shop / "shop.policy.toml")
        self.assertEqual(Node(module).http("GET", "/").status, 403)

    def test_a_timer_needs_time(self):
        numax.every(1, print)
        self.assertRaisesRegex(Denied, "time = true", self.handle, print)

    def test_a_double_quoted_string_is_a_name(self):
        Node(None, tables={"notes": {"maps": "note:*"}})
        self.assertRaisesRegex(Invalid, "no such column", sql, 'SELECT "confirmed"')
        self.assertEqual(sql("""SELECT "a""b" FROM (SELECT '"x"' AS "a""b")"""), [{'a"b': '"x"'}])

    def test_a_query_cannot_read_the_clock(self):
        Node(None, tables={"notes": {"maps": "note:*"}})
        for query in (["SELECT date(?)", "Now"], ["SELECT strftime('%s')"], ["SELECT time( )"], ["SELECT unixepoch('subsec')"]):
            self.assertRaisesRegex(Invalid, "cannot read the clock", sql, *query)
        self.assertEqual(sql("SELECT ? AS a, date(?) AS b", "now", "2030-01-02"), [{"a": "now", "b": "2030-01-02"}])
