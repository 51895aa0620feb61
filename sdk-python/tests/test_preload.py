import sys
import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

from numax import _frozen
from numax._frozen import Read
from numax._guest.preload import Preloader, depends_on_instance

LIBRARIES = {
    "plain": "import os\nDEBUG = os.getenv('PLAIN_DEBUG')",
    "keyed/__init__": "import os\nKEY = os.getenv('KEY')",
    "keyed/part": "",
    "uses_keyed": "import keyed",
    "swallows": "try:\n    import keyed\nexcept BaseException:\n    pass",
    "salted": "import os\nSALT = os.urandom(8)",
    "fails": "raise RuntimeError('not configured')",
    "uses_project": "import shop_settings",
    "shop_settings": "",
}


class Preloading(unittest.TestCase):
    def test_a_librarys_read_counts_only_if_the_variable_is_granted(self):
        for read, variables, counts in [
            (Read("variable", "KEY", "app.py:1", ""), [], True),
            (Read("random", "", "app.py:1", "lib.py:1"), [], True),
            (Read("variable", "KEY", "app.py:1", "lib.py:1"), ["KE", "OTHER_*"], False),
            (Read("variable", "KEY", "app.py:1", "lib.py:1"), ["KEY"], True),
            (Read("variable", "KEY", "app.py:1", "lib.py:1"), ["K*"], True),
            (Read("variable", "KEY", "app.py:1", "lib.py:1"), ["*"], True),
            (Read("variable", "PYTHONTZPATH", "app.py:1", "zoneinfo"), ["*"], False),
            (Read("environment", "", "app.py:1", "lib.py:1"), [], False),
            (Read("environment", "", "app.py:1", "lib.py:1"), ["KEY"], True),
        ]:
            self.assertEqual(depends_on_instance(read, variables), counts, (read, variables))

    def test_only_libraries_that_do_not_depend_on_the_instance_are_accepted(self):
        with tempfile.TemporaryDirectory() as folder:
            for name, source in LIBRARIES.items():
                file = Path(folder, f"{name}.py")
                file.parent.mkdir(exist_ok=True)
                file.write_text(source)
            names = ["keyed.part", "keyed", "uses_keyed", "swallows", "salted", "fails", "uses_project", "plain"]
            preloader = Preloader(["KEY"], ["shop_settings"])
            with patch.dict(sys.modules), patch.object(sys, "path", [folder, *sys.path]), patch.object(_frozen, "PACKAGES", folder):
                with _frozen.watch("app.py", preloader.check):
                    self.assertEqual(preloader.import_all(names), ["plain"])
