import os
import random
import unittest

from numax import _frozen
from numax._frozen import Read


def top_level(app, library=""):
    """Runs `app` as a build does. Returns its reads and its variables."""
    names = {}
    exec(compile(f"import copy, os, random, secrets, uuid\n{library}", "/packages/lib.py", "exec"), names)
    with _frozen.watch("app.py") as reads:
        exec(compile(app, "/app/app.py", "exec"), names)
    return reads, names


class Reads(unittest.TestCase):
    def test_every_way_to_read_a_variable_is_recorded(self):
        for app in ["os.getenv('A')", "'A' in os.environ", "os.environb.get(b'A')", "os.path.expandvars('$A')"]:
            self.assertEqual(top_level(app)[0], [Read("variable", "A", "app.py:1", "")], app)

    def test_every_way_to_list_the_environment_is_recorded(self):
        for app in ["sorted(os.environ)", "os.environ.copy()", "{**os.environ}", "list(os.environ.items())"]:
            self.assertIn(Read("environment", "", "app.py:1", ""), top_level(app)[0], app)

    def test_a_read_in_a_library_names_both_lines(self):
        reads, _ = top_level("def create():\n    load()\ncreate()", "def load(): os.getenv('A')")
        self.assertEqual(reads, [Read("variable", "A", "app.py:2", "lib.py:2")])

    def test_a_read_of_the_standard_library_or_for_a_default_is_not_the_projects_own(self):
        reads, _ = top_level("gettext.find('a', languages=None)", "import gettext")
        self.assertIn(Read("variable", "LANGUAGE", "app.py:1", "gettext"), reads)
        self.addCleanup(os.environ.pop, "A")
        self.assertEqual(top_level("os.environ.setdefault('A', 'a')")[0], [Read("variable", "A", "app.py:1", "os")])

    def test_random_secrets_are_recorded(self):
        for app in ["os.urandom(8)", "secrets.token_hex()", "uuid.uuid4()", "random.SystemRandom().random()"]:
            self.assertEqual(top_level(app)[0], [Read("random", "", "app.py:1", "")], app)

    def test_draws_from_unseeded_generators_are_recorded(self):
        for app in ["random.Random().getrandbits(128)", "def f(): random.choices('ab')\nf()", "random.random()"]:
            self.assertEqual(top_level(app)[0], [Read("random", "", "app.py:1", "")], app)
        for app in ["random.Random()", "random.Random(7).random()", "random.seed(7); random.randint(1, 6)"]:
            self.assertEqual(top_level(app)[0], [], app)

    def test_nothing_is_recorded_after_the_build(self):
        before = (os.urandom, random.Random.seed)
        reads, names = top_level("from os import environ, urandom\ndef handler(): environ.get('A'), urandom(1)")
        names["handler"]()
        self.assertEqual(reads, [])
        self.assertEqual((os.urandom, random.Random.seed), before)


class Generators(unittest.TestCase):
    def test_only_unseeded_generators_are_reseeded(self):
        for app, reseeded in [
            ("r = random.Random()", True),
            ("class Dice(random.Random): pass\nr = Dice()", True),
            ("r = random.Random(7); r.seed()", True),
            ("r = copy.deepcopy(random.Random())", True),
            ("r = random.Random(0)", False),
            ("r = random.Random(); r.seed(a=7)", False),
            ("r = copy.deepcopy(random.Random(7))", False),
        ]:
            generator = top_level(app)[1]["r"]
            state = generator.getstate()
            _frozen.reseed()
            self.assertEqual(generator.getstate() != state, reseeded, app)
