"""The process of the test host."""

import os
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent


def run(code, **variables):
    env = os.environ | {"PYTHONPATH": str(ROOT)} | variables
    return subprocess.run([sys.executable, "-B", "-W", "error", "-c", code], env=env, capture_output=True, text=True)


class Program(unittest.TestCase):
    def test_a_missing_or_old_program_is_explained(self):
        for program, words in (("", "cannot run 'numax'"), (shutil.which("false"), "older than this SDK")):
            said = run("import numax.test; numax.test.Node(None)", NUMAX=program, PATH="").stderr
            self.assertIn(words, said)
            self.assertIn("set the variable NUMAX", said)

    def test_values_work_without_a_node_and_the_process_ends_silently(self):
        done = run("import numax; numax.Counter('a').increment(2); print(numax.Counter('a').get())")
        self.assertEqual((done.stdout, done.stderr), ("2\n", ""))
