import json
import os
import time
import unittest

import shop
from numax import Counter, List, Map, PnCounter, Register
from numax.test import Node


def titles(node):
    return [todo["title"] for todo in node.http("GET", "/todos").json().values()]


class Shop(unittest.TestCase):
    def test_json_streams_and_settings(self):
        os.environ["GREETING"] = "Hi"
        node = Node(shop)
        self.assertEqual(node.http("GET", "/").text(), "Hi")
        self.assertEqual(node.http("PUT", "/todos/1", '{"title":"tea","done":false}').status, 204)
        self.assertEqual(node.http("GET", "/todos").json(), {"1": {"title": "tea", "done": False}})
        self.assertEqual(node.http("GET", "/export").text(), '1 {"title":"tea","done":false}\n')
        self.assertEqual(node.http("GET", "/events").status, 204)
        self.assertEqual(node.http("PUT", "/todos/1", "{").status, 400)
        answer = node.http("GET", "/cookie", headers={"Cookie": 'a={"b": 1}; name=Ann', "user-agent": "x"})
        self.assertEqual((answer.text(), answer.headers["x-agent"]), ("Ann", "x"))

    def test_a_transfer_never_does_half(self):
        node = Node(shop)
        PnCounter("a").increment(5)

        def pay(amount):
            return node.http("POST", "/transfer", json.dumps({"source": "a", "target": "b", "amount": amount}))

        self.assertEqual(pay(3).status, 204)
        refused = pay(3)
        self.assertEqual((refused.status, refused.text()), (409, "not enough\n"))
        self.assertEqual((PnCounter("a").get(), PnCounter("b").get()), (2, 3))

    def test_an_answer_of_500_and_more_takes_back_what_was_written(self):
        node = Node(shop)
        for how, status, tries in [("error", 500, 0), ("500", 500, 0), ("503", 503, 0), ("object", 500, 0), ("401", 401, 1)]:
            self.assertEqual((how, node.http("POST", f"/fail/{how}").status), (how, status))
            self.assertEqual((how, Counter("tries").get()), (how, tries))
        self.assertIsNone(Register("a").get())
        self.assertEqual(node.http("POST", "/fail/401").headers["x-how"], "401")

    def test_registered_functions_hear_of_time_changes_messages_and_members(self):
        node = Node(shop)
        shop.heard.clear()
        node.tick()
        node.tick()
        self.assertEqual((shop.heard, Counter("ticks").get()), (["tick", "morning"] * 2, 2))
        shop.heard.clear()
        node.http("PUT", "/todos/1", "{}")
        node.http("POST", "/order")
        node.http("POST", "/order?status=500")
        self.assertEqual(shop.heard, ["todos 1 here", "orders.new tea"])
        node.run()
        node.shutdown()
        self.assertEqual([value.text() for _, value in List("log")], ["begin", "run", "end"])

    def test_two_nodes_agree_when_they_see_each_other_again(self):
        a, b = Node(shop), Node(shop)

        def put(node, key, title):
            node.http("PUT", f"/todos/{key}", json.dumps({"title": title}))

        a.sync(b)
        shop.heard.clear()
        put(a, 1, "tea")
        self.assertEqual(shop.heard, ["todos 1 here", "todos 1 there"])
        a.cut(b)
        a.at(1)
        b.at(time.time() + 60)
        put(a, 2, "milk")
        put(a, 1, "earlier")
        put(b, 1, "later")
        self.assertEqual((titles(a), titles(b)), (["earlier", "milk"], ["later"]))
        a.sync(b)
        self.assertEqual((titles(a), titles(b)), (["later", "milk"], ["later", "milk"]))
        self.assertEqual(Map("todos").size(), 2)


if __name__ == "__main__":
    unittest.main()
