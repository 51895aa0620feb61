"""What a client sees of uncaught errors, rate limits and sessions on a test node."""

import contextlib
import io
import unittest
from types import SimpleNamespace

from numax import Expiring, Unavailable, follow, live, passwords, sql
from numax.test import Node

TABLES = {"notes": {"maps": "note:*", "columns": {"title": "text"}, "search": ["title"]}}
SEARCH = "SELECT 1 FROM notes_search WHERE notes_search MATCH ?"


def unavailable(request):
    raise Unavailable("n2 lacks --voter")


class Responses(unittest.TestCase):
    def test_an_uncaught_error_shows_no_details_to_the_client(self):
        for handler, status, text in [
            (lambda _: sql("SELECT guest FROM notes WHERE id = ?", "a"), 500, "internal error"),
            (lambda _: sql("SELECT id, id FROM notes"), 500, "internal error"),
            (lambda _: follow(sql.live("SELEC 1")), 500, "internal error"),
            (lambda _: sql(SEARCH, '"tea'), 400, "invalid search text or value"),
            (lambda _: sql(SEARCH, "e-mail"), 400, "invalid search text or value"),
            (unavailable, 503, "temporarily unavailable; try again"),
        ]:
            with contextlib.redirect_stderr(io.StringIO()):
                response = Node(SimpleNamespace(http=handler), tables=TABLES).http("GET", "/")
            self.assertEqual((response.status, response.text(), "retry-after" in response.headers), (status, f"{text}\n", status == 503))

    def test_a_total_includes_the_increments_of_concurrent_requests(self):
        node = Node(SimpleNamespace(http=lambda _: [Expiring("rate").increment(window=315_360_000), passwords.hash("tea")]))
        self.assertEqual(node.concurrently(3, lambda _: node.http("POST", "/").json()[0]), [1, 2, 3])

    def test_an_expiring_value_can_be_rechecked(self):
        self.assertEqual(Node(SimpleNamespace(http=lambda _: live.recheck(Expiring("session")))).http("GET", "/").status, 204)
