"""`verify_jwt` on a test node. xtask/login/tests/make-tokens.js makes tokens.json with jose, and a real node gets the same cases."""

import json
import unittest
from datetime import timedelta
from pathlib import Path

from numax import Denied, InvalidToken, verify_jwt
from numax.test import Node

FIXTURE = json.loads(Path(__file__).with_name("tokens.json").read_text())
TOKENS = {case["name"]: case["token"] for case in FIXTURE["cases"]}
RULES = {"issuer": "https://id.example.com", "audience": "shop"}
NOW, EXPIRY = 1_800_000_000, 4_000_000_000


def outcome(token, keys=FIXTURE, at=NOW, **options):
    node = Node(None)
    node.at(at)
    try:
        return node.turn(lambda: verify_jwt(token, keys, **{**RULES, **options}))["sub"]
    except InvalidToken as error:
        return error.reason


class Tokens(unittest.TestCase):
    def test_tokens_of_another_library(self):
        for case in FIXTURE["cases"]:
            with self.subTest(case["name"]):
                self.assertEqual(outcome(case["token"]), case["expected"])

    def test_one_key_needs_no_set_and_no_kid(self):
        key = {name: value for name, value in FIXTURE["keys"][0].items() if name != "kid"}
        self.assertEqual([outcome(TOKENS[name], key) for name in ("RS256", "ES256")], ["ada", "wrong algorithm"])

    def test_the_limits_of_time(self):
        token, late = TOKENS["RS256"], TOKENS["nbf in the future"]
        self.assertEqual([outcome(token, at=EXPIRY - 1), outcome(token, at=EXPIRY)], ["ada", "expired"])
        self.assertEqual([outcome(token, at=EXPIRY + 29, leeway=30), outcome(token, at=EXPIRY + 30, leeway=30)], ["ada", "expired"])
        self.assertEqual([outcome(late, at=EXPIRY - 1001), outcome(late, at=EXPIRY - 1000)], ["not yet valid", "ada"])
        self.assertEqual(outcome(late, at=EXPIRY - 1030, leeway=timedelta(seconds=30)), "ada")

    def test_a_clock_that_stands_at_1970_accepts_nothing(self):
        self.assertRaisesRegex(Denied, "time = true", outcome, TOKENS["expired"], at=0)

    def test_other_text_is_malformed(self):
        nested = "W1tb" * 15_000
        for token in (None, "ä.ö.ü", "a" * 70_000 + "..", f"{nested}.e30.AA"):
            self.assertEqual(outcome(token), "malformed")

    def test_wrong_arguments_are_not_the_fault_of_the_client(self):
        token = TOKENS["RS256"]
        self.assertRaisesRegex(ValueError, "2048", outcome, token, {"kty": "RSA", "n": "AQAB", "e": "AQAB"})
        self.assertRaisesRegex(ValueError, "no text in `n`", outcome, token, {"kty": "RSA"})
        self.assertRaisesRegex(TypeError, "keys must be", outcome, token, {"error": "not found"})
        self.assertRaisesRegex(TypeError, "audience", outcome, token, audience=None)
