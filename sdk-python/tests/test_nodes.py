"""What one node and the table of calls do not show."""

import unittest
from types import SimpleNamespace

from numax import Counter, Doc, Invalid, List, Map, Register, Set, every, follow, local, publish, subscribe, watch
from numax.test import Node

heard = []


def changed(changes):
    heard.extend((change.entries, change.remote) for change in changes)
    publish("relay", "")


watch(Set("relay"), changed)
subscribe("relay", lambda _: Counter("relayed").increment())
every(1, lambda: Set("relay").add("tick"))


class Following(unittest.TestCase):
    def test_a_key_that_ends_in_a_star_is_not_followed_as_a_prefix(self):
        with self.assertRaisesRegex(Invalid, r"ends in \*"):
            follow(Map("inbox:*"))


class Nodes(unittest.TestCase):
    def setUp(self):
        self.a, self.b = Node(SimpleNamespace()), Node(SimpleNamespace())
        self.a.sync(self.b)
        heard.clear()

    def test_what_handlers_write_and_publish_goes_on(self):
        self.a.turn(lambda: (Set("relay").add("look at"), local.set("mine", "")))
        self.assertEqual(heard, [(["look at"], False), (["look at"], True)])
        self.assertEqual((Counter("relayed").get(), "mine" in local), (4, True))
        self.assertFalse(self.b.turn(lambda: "mine" in local))
        self.assertRaises(Invalid, publish, "relay", bytes(65537))

    def test_an_instance_does_not_hear_of_what_it_wrote(self):
        self.a.tick()
        self.assertEqual(heard, [(["tick"], True)])

    def test_what_was_written_apart_merges(self):
        a, b, text = self.a, self.b, Doc("d").text()
        gone, *_ = a.turn(lambda: (List("l").insert("last", ""), Map("m").set("f", "old"), text.set("<>")))
        a.cut(b)
        a.turn(lambda: (List("l").remove(gone), Map("m").set("f", "new"), Register("r").set("chosen")))
        b.turn(lambda: (List("l").move(gone, "first"), Map("m").remove("f"), Register("r").set_default("default")))
        for node, now in [(a, "<a>"), (b, "<x>"), (a, "<ab>"), (b, "<xy>")]:
            node.turn(lambda: text.set(now))
        a.sync(b)
        for node in (a, b):
            seen = node.turn(lambda: (List("l").size(), Map("m").get("f"), Register("r").get()))
            self.assertEqual(seen, (0, b"new", b"chosen"))
            self.assertIn(text.get(), ("<abxy>", "<xyab>"))

    def test_an_answer_need_not_be_text(self):
        self.assertEqual(Node(SimpleNamespace(http=lambda _: b"\xff")).http("GET", "/").body, b"\xff")
