"""A test node has the limits, the clock, the settings and the races of a real node."""

import asyncio
import contextlib
import datetime
import io
import os
import pickle
import socket
import time
import unittest
from time import sleep
from time import time as imported_time
from types import SimpleNamespace

import numax
from numax import Counter, Doc, HttpError, Invalid, Map, Register, Set, fetch, follow, in_turns, info, passwords, publish, turn
from numax.test import Node

YEAR_2030 = 1893456000
users = Map("users")


def node_of(handler=None, **options):
    return Node(SimpleNamespace(http=handler), **options)


def accepted(f):
    """How many calls of `f` one turn accepts."""
    node_of()
    for n in range(20_000):
        try:
            f(n)
        except Invalid:
            return n


class Limits(unittest.TestCase):
    def test_a_turn_has_the_limits_of_the_host(self):
        for name, wanted, f in [
            ("locks", 100, lambda n: (turn.lock_here(str(n)), turn.lock_here("0"))),
            ("operations", 10_000, lambda n: Set("s").add(str(n))),
            ("bytes", 3986, lambda n: Map("m").set(f"{n:06}", bytes(1000))),
            ("messages", 1000, lambda n: publish("topic", "")),
            ("message bytes", 16, lambda n: publish("topic", bytes(65536))),
            ("documents", 1000, lambda n: Doc(str(n)).text().set("x")),
            ("lock name", 0, lambda n: turn.lock_here("x" * 8193)),
            ("topic", 0, lambda n: publish("x" * 256, "")),
            ("wildcard", 0, lambda n: publish("a.*", "")),
        ]:
            with self.subTest(name):
                self.assertEqual(accepted(f), wanted)

    def test_in_turns_commits_before_any_limit(self):
        for count, f in [
            (200, lambda n: turn.lock_here(str(n))),
            (900, lambda n: [Map(f"row:{n}").set(str(field), "x") for field in range(12)]),
            (5, lambda n: Register(str(n)).set(bytes(1 << 20))),
            (400, lambda n: [publish("topic", "") for _ in range(3)]),
        ]:
            node_of()
            for n in in_turns(range(count)):
                self.assertLess(turn.usage(), 50)
                f(n)

    def test_a_body_that_is_too_large_never_reaches_the_handler(self):
        node = node_of(lambda request: len(request.body))
        self.assertEqual(node.http("POST", "/", bytes(16 << 20)).json(), 16 << 20)
        self.assertEqual(node.http("POST", "/", bytes((16 << 20) + 1)).status, 413)
        self.assertEqual(node_of(max_body=2).http("POST", "/", "tea").status, 413)

    def test_only_a_get_can_follow_and_at_most_100_keys(self):
        node = node_of(lambda request: [follow(Map(str(n))) for n in range(request.query("n", int))])
        with contextlib.redirect_stderr(io.StringIO()):
            statuses = [node.http(*request).status for request in [("GET", "/?n=100"), ("GET", "/?n=101"), ("POST", "/?n=1")]]
        self.assertEqual(statuses, [200, 500, 500])

    def test_a_limit_of_0_is_no_limit(self):
        node_of()
        users["a"] = users["b"] = ""
        self.assertEqual([len(list(users.entries(limit=limit))) for limit in (0, 1)], [2, 1])


class Clock(unittest.TestCase):
    def test_at_moves_every_clock_during_a_call(self):
        def read():
            now = datetime.datetime.now(datetime.timezone.utc)
            self.assertIs(type(pickle.loads(pickle.dumps(now))), datetime.datetime)
            self.assertEqual(datetime.date.today(), datetime.date.fromtimestamp(YEAR_2030))
            self.assertEqual(time.gmtime()[:3], (2030, 1, 1))
            return {time.time(), imported_time(), time.time_ns() / 1e9, now.timestamp(), int(numax.id()[:12], 16) / 1000}

        node = node_of()
        node.at(YEAR_2030)
        for _ in range(100):  # The interpreter caches methods after some calls.
            self.assertEqual(node.turn(read), {YEAR_2030})
            self.assertNotEqual(datetime.datetime.now().timestamp(), YEAR_2030)
            self.assertNotEqual(node_of().turn(time.time), YEAR_2030)
        self.assertEqual(node.turn(lambda: (sleep(1 / 64), time.time())[1]), YEAR_2030 + 1 / 64)

    def test_ids_increase_while_the_clock_stands_still(self):
        node = node_of()
        node.at(YEAR_2030)
        ids = node.turn(lambda: [numax.id() for _ in range(70_000)])
        self.assertTrue(all(a < b and a[16:] != b[16:] for a, b in zip(ids, ids[1:], strict=False)))
        self.assertRegex(ids[0], f"^{numax.id(YEAR_2030)}[0-7][0-9a-f]{{19}}$")
        self.assertEqual(int(ids[-1][:12], 16), YEAR_2030 * 1000 + 1)
        node.at(5)
        self.assertEqual(node.turn(numax.id)[:12], numax.id(5))


class Surroundings(unittest.TestCase):
    def test_each_node_has_its_own_settings(self):
        nodes = [node_of(lambda _: [os.environ.get("TEA")], env=env) for env in ({"TEA": "green"}, None)]
        self.assertEqual([node.http("GET", "/").json() for node in nodes], [["green"], [None]])
        self.assertNotIn("TEA", os.environ)

    def test_a_client_has_an_address(self):
        node = node_of(lambda _: info.client_address())
        self.assertEqual((node.http("GET", "/").text(), node.turn(info.client_address)), ("127.0.0.1", None))

    def test_fetch_reaches_the_given_server(self):
        node = node_of(fetch=lambda request: ([request.host, request.path, request.text()], 201, {"X-Tea": "green"}))
        response = node.turn(lambda: fetch("https://shop.test/a", "POST", body="tea"))
        self.assertEqual((response.status, response.headers["x-tea"], response.json()), (201, "green", ["shop.test", "/a", "tea"]))

    def test_a_wait_commits(self):
        def handler(request):
            users[request.path] = ""
            sleep(0) if request.path == "/sleep" else request.body
            raise HttpError(409)

        node = node_of(handler)
        for path, size in [("/sleep", 0), ("/small", 1 << 20), ("/large", 2 << 20)]:
            node.http("POST", path, bytes(size))
        self.assertEqual(list(dict(users)), ["/large", "/sleep"])


class Races(unittest.TestCase):
    def winners(self, handler, **options):
        node = node_of(handler, **options)
        statuses = node.concurrently(3, lambda _: node.http("POST", "/").status)
        self.assertLessEqual(set(statuses), {201, 409})
        return statuses.count(201)

    def sign_up(self, lock=False, between=lambda: None):
        def handler(_):
            if lock:
                turn.lock_here("ada")
            passwords.hash("slow")
            if "ada" in users:
                return "", 409
            between()
            users["ada"] = ""
            return "", 201

        return handler

    def test_a_check_without_a_lock_lets_all_win(self):
        self.assertEqual(self.winners(self.sign_up()), 3)

    def test_a_lock_has_one_winner(self):
        self.assertEqual(self.winners(self.sign_up(True, lambda: passwords.hash("tea"))), 1)

    def test_a_rollback_keeps_the_lock(self):
        self.assertEqual(self.winners(self.sign_up(True, turn.rollback)), 1)

    def test_every_wait_under_a_lock_stops_the_handler(self):
        with socket.create_server(("127.0.0.1", 0)) as server:
            for name, wait in {
                "sleep": lambda: time.sleep(0.001),
                "imported sleep": lambda: sleep(0.001),
                "asyncio": lambda: asyncio.run(asyncio.sleep(0.2)),
                "fetch": lambda: fetch("https://captcha.test"),
                "socket": lambda: socket.create_connection(server.getsockname()).close(),
            }.items():
                with self.subTest(name), contextlib.redirect_stderr(io.StringIO()):
                    self.assertEqual(self.winners(self.sign_up(False, wait), fetch=lambda _: "ok"), 3)
                    self.assertEqual(node_of(self.sign_up(True, wait), fetch=lambda _: "ok").http("POST", "/").status, 500)

    def test_an_asgi_app_races_and_locks_alike(self):
        for lock, wanted in [(False, 3), (True, 1)]:

            async def app(scope, receive, send, lock=lock):
                assert scope["type"] == "http"
                _, status = await asyncio.to_thread(self.sign_up(lock), None)
                await send({"type": "http.response.start", "status": status})
                await send({"type": "http.response.body"})

            server = numax.asgi(app)
            self.assertEqual(self.winners(server), wanted)
            for each in (server, *server._others.values()):
                each._loop.close()

    def test_turns_are_isolated_and_their_writes_merge(self):
        def handler(request):
            Counter("visits").increment()
            users[request.path] = ""
            passwords.hash("tea")
            seen = list(dict(users))
            Doc("d").text().insert(0, request.path[1])
            return seen, 500 if request.path == "/1" else 200

        node = node_of(handler)
        self.assertEqual(node.concurrently(3, lambda n: node.http("POST", f"/{n}").json()), [["/0"], ["/1"], ["/2"]])
        self.assertEqual((Counter("visits").get(), list(dict(users)), Doc("d").text().get()), (2, ["/0", "/2"], "20"))

    def test_a_deadlock_fails_one_request(self):
        node = node_of(lambda request: [turn.lock_here(name) for name in request.path[1:]])
        with contextlib.redirect_stderr(io.StringIO()):
            self.assertEqual(node.concurrently(2, lambda n: node.http("POST", ["/ab", "/ba"][n]).status), [200, 503])

    def test_an_error_in_the_test_is_raised_and_frees_the_locks(self):
        node = node_of()
        self.assertRaises(ZeroDivisionError, node.concurrently, 2, lambda n: (turn.lock_here("a"), users.set(str(n), ""), 1 / n))
        self.assertEqual(list(dict(users)), ["1"])
