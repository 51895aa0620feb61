import unittest

import app
import numax.test


class Items(unittest.TestCase):
    def test_what_is_added_is_on_the_list(self):
        answer = numax.test.Node(app).http("PUT", "/items/tea")
        self.assertEqual(answer.json(), ["tea"])
