"""The threads of a test use its nodes one at a time."""

import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace
from unittest import mock
from urllib.request import urlopen

from numax import Counter
from numax.test import Node

visits = Counter("visits")


def visit(_):
    time.sleep(0.001)
    visits.increment()
    return str(visits.get())


class Threads(unittest.TestCase):
    def setUp(self):
        self.pool = self.enterContext(ThreadPoolExecutor(4))

    def test_threads_share_a_node(self):
        node = Node(SimpleNamespace(http=visit))

        def request(_):
            visits.get()
            return int(node.http("POST", "/").body)

        self.assertEqual(sorted(self.pool.map(request, range(20))), list(range(1, 21)))
        self.assertEqual(visits.get(), 20)

    def test_each_thread_reads_the_node_that_it_called_last(self):
        all_have_called = threading.Barrier(4, timeout=60)

        def count(requests):
            node = Node(SimpleNamespace(http=visit))
            node.concurrently(requests, lambda _: node.http("POST", "/"))
            all_have_called.wait()
            return visits.get()

        self.assertEqual(list(self.pool.map(count, range(4))), [0, 1, 2, 3])

    def test_a_server_that_a_handler_waits_for_can_call_a_node(self):
        upstream = Node(SimpleNamespace(http=visit))

        class Forward(BaseHTTPRequestHandler):
            def do_GET(self):
                self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + upstream.http("POST", "/").body)

        server = self.enterContext(ThreadingHTTPServer(("127.0.0.1", 0), Forward))
        self.pool.submit(server.handle_request)
        node = Node(SimpleNamespace(http=lambda _: urlopen(f"http://127.0.0.1:{server.server_port}").read()))
        self.assertEqual(node.http("GET", "/").body, b"1")

    def test_a_call_that_waits_for_another_thread_is_an_error(self):
        node = Node(SimpleNamespace(http=visit))
        with mock.patch("numax._threads.PATIENCE", 0.01), self.assertRaisesRegex(RuntimeError, "one at a time"):
            node.turn(lambda: self.pool.submit(node.http, "POST", "/").result())
        self.assertEqual(node.http("POST", "/").body, b"1")
