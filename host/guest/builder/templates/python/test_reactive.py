import unittest

import app
import numax.test


class Beats(unittest.TestCase):
    def test_two_nodes_beat_together(self):
        a, b = numax.test.Node(app), numax.test.Node(app)
        a.sync(b)
        a.tick()
        b.tick()
        self.assertEqual(app.beats.get(), 2)
