import unittest

import app
import numax.test


class Runs(unittest.TestCase):
    def test_a_run_is_counted(self):
        numax.test.Node(app).run()
        self.assertEqual(app.runs.get(), 1)
