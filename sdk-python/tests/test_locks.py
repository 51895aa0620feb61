"""Cluster locks and `once`, on several test nodes and over time."""

import asyncio
import contextlib
import io
import time
import unittest
from collections.abc import Callable
from datetime import timedelta
from types import SimpleNamespace

import numax
from numax import Counter, Request, Unavailable, claims, turn
from numax.test import Node

SOLD = Counter("sold")


def sell() -> bool:
    """Sells one of two seats, and returns whether there was one."""
    turn.lock("seats")
    is_free = SOLD.get() < 2
    SOLD.increment(int(is_free))
    return is_free


def cluster() -> tuple[Node, Node, Node]:
    a, b, c = (Node(SimpleNamespace(http=lambda _: str(sell()))) for _ in range(3))
    for one, other in ((a, b), (b, c), (a, c)):
        one.sync(other)
    return a, b, c


class Locks(unittest.TestCase):
    def test_only_the_majority_can_lock(self) -> None:
        a, b, c = cluster()
        c.cut(a)
        c.cut(b)
        with contextlib.redirect_stderr(io.StringIO()):
            refused = c.http("POST", "/")
        self.assertEqual((refused.status, refused.text()), (503, "temporarily unavailable; try again\n"))
        self.assertRaises(Unavailable, c.turn, lambda: turn.once("a"))
        self.assertEqual((a.turn(sell), b.turn(sell)), (True, True))
        b.cut(a)
        b.sync(c)
        self.assertFalse(c.turn(sell))

    def test_concurrent_turns_take_the_lock_one_after_another(self) -> None:
        a, _, _ = cluster()
        self.assertEqual(a.concurrently(4, lambda _: sell()), [True, True, False, False])
        self.assertEqual(a.concurrently(3, lambda _: turn.once("a")), [True, False, False])
        self.assertEqual(a.concurrently(2, lambda n: turn.lock(["a", "b"] if n else ["b", "a"])), [None, None])

    def test_concurrent_turns_on_two_nodes_never_share_a_lock(self) -> None:
        nodes = cluster()
        with contextlib.redirect_stderr(io.StringIO()):
            responses = nodes[0].concurrently(6, lambda n: nodes[n % 2].http("POST", "/").text())
        self.assertEqual(responses.count("True"), 2)

    def test_a_receipt_replicates_and_follows_the_clock(self) -> None:
        a, b, _ = cluster()

        def once() -> list[bool]:
            return [turn.once("day"), turn.once("minute", timedelta(minutes=1))]

        a.at(0)
        self.assertEqual(a.turn(once), [True, True])
        for now, *wanted in ((59.999, False, False), (86_399, False, True), (86_400, True, False)):
            b.at(now)
            self.assertEqual(b.turn(once), wanted, now)

    def test_a_commit_point_under_a_lock_stops_the_guest(self) -> None:
        steps: list[Callable[[Request], object]] = [
            lambda _: time.sleep(0.001),
            # The event loop does not wait for a timer that is already due.
            lambda _: asyncio.run(asyncio.sleep(0.5)),
            lambda _: numax.fetch("http://localhost/"),
            lambda _: claims.claim("name", "ada"),
            lambda request: request.text(),
        ]
        for number, step in enumerate(steps):
            def http(request: Request, step: Callable[[Request], object] = step) -> str:
                sell()
                if request.method == "PUT":
                    turn.commit()
                with contextlib.suppress(Exception):
                    step(request)
                return "sold"

            node = Node(SimpleNamespace(http=http), fetch=lambda _: "")
            with self.subTest(number), contextlib.redirect_stderr(io.StringIO()) as log:
                self.assertEqual((node.http("POST", "/", bytes(2 << 20)).status, node.turn(SOLD.get)), (500, 0))
                self.assertIn("would have released the lock", log.getvalue())
                self.assertEqual((node.http("PUT", "/", bytes(2 << 20)).status, node.turn(SOLD.get)), (200, 1))

    def test_lock_takes_names_in_any_form(self) -> None:
        Node(None)
        turn.lock("abc")
        turn.lock({"d", "e"})
        turn.lock("f", "g")
        self.assertEqual(turn.usage(), 5)
        self.assertRaises(TypeError, turn.lock, [1])
        self.assertRaises(TypeError, turn.once, None)
