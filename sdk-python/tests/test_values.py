import unittest
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

import numax
from numax import Counter, Docs, Invalid, Json, List, Map, Maps, Register, Registers, Set, in_turns, local
from numax.test import Node


class Values(unittest.TestCase):
    def setUp(self) -> None:
        Node(SimpleNamespace())

    def test_a_pn_counter_takes_negative_amounts(self) -> None:
        stock = numax.PnCounter("stock")
        stock.increment(-11)
        stock.decrement(-3)
        self.assertEqual(stock.get(), -8)
        self.assertRaises(Invalid, stock.increment, -(2**64))
        self.assertRaises(Invalid, Counter("visits").increment, -1)

    def test_queries_forms_and_answers_with_headers(self) -> None:
        node = Node(SimpleNamespace(http=lambda request: ([request.query("done", bool), request.form], {"x-kind": "list"})))
        answer = node.http("POST", "/?done=false", "title=green+tea")
        self.assertEqual((answer.json(), answer.headers["x-kind"]), ([False, {"title": "green tea"}], "list"))
        self.assertEqual(node.http("GET", "/?done=perhaps").status, 400)

    def test_a_body_that_was_cut_off_never_passes_for_whole(self) -> None:
        def cut_off() -> Any:
            yield b"half"
            raise numax.HttpError(400, "cut off")

        request = numax.Request("POST", "/", chunks=cut_off())
        for read in (request.json, request.text, lambda: list(request.chunks())):
            self.assertRaisesRegex(numax.HttpError, "cut off", read)

    def test_what_would_end_the_instance_is_refused(self) -> None:
        for by in (-1, 2**64):
            self.assertRaises(Invalid, Counter("a").increment, by)
        for wrong in ("1", None, 1.5, True):
            self.assertRaises(TypeError, Counter("a").increment, wrong)
        self.assertRaises(Invalid, Counter, "\ud800")
        self.assertRaises(Invalid, Set("a").add, "a\udc00b")
        self.assertRaises(Invalid, Register("a").set, "\ud800")
        nothing: list[Any] = [None, 5, {}, []]
        for x in nothing:
            self.assertRaises(TypeError, Register("a").set, x)
        self.assertRaises(TypeError, List("a").insert, "middle", "x")
        self.assertRaises(Invalid, list, Map("a").entries(limit=-1))
        self.assertEqual(Counter("a").get(), 0)

    def test_what_is_read_can_say_its_text_and_its_json(self) -> None:
        Register("a").set(Json("text"))
        there = Register("a").get()
        assert there
        self.assertEqual((there.text(), there.json()), ('"text"', "text"))
        self.assertEqual(Json({"a": there}), b'{"a":"\\"text\\""}')
        self.assertRaises(TypeError, Json, object())
        self.assertRaises(ValueError, Json, float("nan"))

    def test_what_the_language_expects(self) -> None:
        Set("s").add("a")
        Map("m").set("f", "x")
        self.assertTrue("a" in Set("s") and "b" not in Set("s") and "f" in Map("m"))
        with patch.object(Set, "size", side_effect=AssertionError("a call more")):
            self.assertEqual((list(Set("s")), sorted(Set("s")), dict(Map("m"))), (["a"], ["a"], {"f": b"x"}))
        self.assertRaisesRegex(TypeError, r"\.size\(\)", len, Map("m"))
        self.assertTrue(Map("m") and not Map("empty"))
        for fields in (Map("m"), local):
            fields["g"] = ""
            self.assertEqual(fields["g"], b"")
            del fields["g"]
            self.assertRaises(KeyError, lambda: fields["g"])

    def test_many_values_are_listed_by_what_their_keys_begin_with(self) -> None:
        for key in ("a:1", "a:2", "b:1"):
            Register(key).set(key)
            Map(key).set("f", "x")
        self.assertEqual(dict(Registers("a:")), {"a:1": b"a:1", "a:2": b"a:2"})
        self.assertEqual((list(Maps("a:")), list(Maps().keys(after="a:2")), list(Docs())), (["a:1", "a:2"], ["b:1"], []))
        self.assertEqual((Maps("a:").pattern, Map("a:").pattern), ("a:*", "a:"))

    def test_more_than_a_turn_holds(self) -> None:
        names = [f"f{n:05}" for n in range(12_000)]
        for name in in_turns(names):
            Map("m").set(name, name)
        self.assertEqual([name for name, _ in Map("m")], names)
        self.assertEqual(list(Map("m").entries(limit=11_000, backwards=True))[-1][0], "f01000")
        self.assertFalse(Map("m").clear())
        Map("m").sweep()
        self.assertEqual(Map("m").size(), 0)
        local.set("a", "x")
        local.sweep(prefix="a")
        self.assertEqual(list(local), [])

    def test_ids_sort_by_time(self) -> None:
        self.assertLess(numax.id(1), numax.id(2))
        self.assertLess(numax.id(2), numax.id())
        self.assertNotEqual(numax.id(), numax.id())


if __name__ == "__main__":
    unittest.main()
