import importlib.util
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

import numax

ROOT = Path(__file__).resolve().parent.parent
sys.path.append(str(ROOT / "tools"))
_spec = importlib.util.spec_from_file_location("numax_build", ROOT / "tools/build.py")
assert _spec and _spec.loader
build = importlib.util.module_from_spec(_spec)
_spec.loader.exec_module(build)


def prepare(**files: str) -> tuple[dict[str, Any], set[str]]:
    """Prepares a project of these files (`__` in a name is a `/`); returns the report and the prepared files."""
    with tempfile.TemporaryDirectory() as name:
        project, out = Path(name, "project"), Path(name, "out")
        for file, text in files.items():
            path = project / (file.replace("__", "/") + ".py")
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        (project / "dangling").symlink_to("nowhere")
        report = build.prepare(project, project / "app.py", out, build.Selection(project, [project / "uploads"]))
        return report, {p.relative_to(out).as_posix() for p in out.rglob("*.py")}


RUN = "def run():\n    pass\n"


class Copy(unittest.TestCase):
    def test_a_folder_that_the_module_writes_into_is_copied_only_if_it_has_sources(self) -> None:
        self.assertEqual(prepare(app=RUN, uploads__x="")[1], {"app.py"})
        self.assertEqual(prepare(app=f"import uploads.x\n{RUN}", uploads__x="")[1], {"app.py", "uploads/x.py"})


class Interfaces(unittest.TestCase):
    def interfaces(self, **files: str) -> list[str]:
        """Those that not every module has."""
        report, _ = prepare(**files)
        return [name for name in report["imports"] + report["exports"] if name not in build.ALWAYS]

    def test_handlers_decide_the_exports(self) -> None:
        app = "".join(f"def {name}(*a): pass\n" for name in build.HANDLERS)
        self.assertEqual(self.interfaces(app=app), ["incoming-handler", "lifecycle", "request-handler", "run"])

    def test_what_is_registered_is_exported(self) -> None:
        found = self.interfaces(app="from numax import every\nevery(1, print)\n")
        self.assertEqual(found, ["timers", "lifecycle", "tick-handler"])
        self.assertEqual(self.interfaces(app="import numax\nnumax.on_peer(print)\n"), ["lifecycle", "peer-handler"])

    def test_what_is_used_decides_the_imports(self) -> None:
        self.assertEqual(self.interfaces(app=RUN), ["run"])
        self.assertEqual(self.interfaces(app="from numax import Counter, NumaxError\n" + RUN), ["counters", "run"])
        self.assertEqual(self.interfaces(app="import numax as nx\ndef run(): nx.local.set('a', 'b')\n"), ["local", "run"])
        self.assertEqual(self.interfaces(app="from numax.others import peers\n" + RUN), ["cluster", "run"])

    def test_what_cannot_be_told_imports_all(self) -> None:
        everything = set(build.INTERFACES) - {"sql", "expiring", "claims", "blobs", "jobs", "crypto", "database"}
        self.assertLess(everything, set(self.interfaces(app="from numax import *\n" + RUN)))
        self.assertLess(everything, set(self.interfaces(app="import numax\ndef run(): print(dir(numax))\n")))

    def test_queries_expiry_claims_and_files_are_imported_only_if_they_are_named(self) -> None:
        def newer(app: str) -> set[str]:
            return {"sql", "expiring", "claims", "blobs"}.intersection(self.interfaces(app=app))

        self.assertEqual(newer("from numax import *\n" + RUN), set())
        self.assertEqual(newer("from numax import Map, follow\n" + RUN), set())
        self.assertEqual(newer("from numax import Expiring, sql\n" + RUN), {"expiring", "sql"})
        self.assertEqual(newer("from numax import *\ndef run(): Blob('a').remove()\n"), {"blobs"})
        self.assertEqual(newer("import numax\ndef run(): getattr(numax, 'claims')\n"), {"claims"})

    def test_only_the_drivers_and_their_address_import_the_database(self) -> None:
        for line in ("from numax import dbapi", "from numax.dbapi import connect", "import numax.sqlalchemy", "URL = 'sqlite+numax://'"):
            self.assertEqual(self.interfaces(app=f"{line}\n{RUN}"), ["database", "run"], line)
        self.assertNotIn("database", self.interfaces(app="import sqlalchemy\nfrom numax import *\nsqlalchemy.text(sql)\n" + RUN))

    def test_only_the_queues_of_numax_export_a_job_handler(self) -> None:
        self.assertEqual(self.interfaces(app="from numax import queue\nqueue('a', print)\n"), ["jobs", "job-handler"])
        found = self.interfaces(app="import queue\nfrom numax import *\ndef run(): queue.Queue()\n")
        self.assertFalse({"jobs", "job-handler"}.intersection(found))

    def test_other_files_of_the_project_count_if_they_are_imported(self) -> None:
        helper = "from numax import local\n"
        self.assertEqual(self.interfaces(app=RUN, lib__store=helper), ["run"])
        for line in ("import lib.store\n", "from lib import store\n", "from lib.store import local\n", "URLS = 'lib.store'\n"):
            self.assertEqual(self.interfaces(app=line + RUN, lib__store=helper), ["local", "run"], line)

    def test_relative_imports_count(self) -> None:
        for line in ("from . import store\n", "from .store import local\n"):
            found = self.interfaces(app="import lib.api\n" + RUN, lib__api=line, lib__store="from numax import local\n")
            self.assertEqual(found, ["local", "run"], line)

    def test_every_name_of_the_sdk_is_known(self) -> None:
        offered = {name for names in build.INTERFACES.values() for name in names}
        without = {"Change", "Denied", "HttpError", "Invalid", "Json", "Message", "NumaxError", "Peer", "Quota", "Request", "wsgi", "Response"}
        without |= {"BlobInfo", "Unavailable", "Value", "asgi", "id", "in_turns", "on_peer", "turn"}
        self.assertEqual({*numax.__all__, "queue", "dbapi", "sqlalchemy"}, offered | without | {"InvalidToken"})
        self.assertLess(set(build.REGISTERED), set(numax.__all__))


class Refusals(unittest.TestCase):
    def refused(self, app: str) -> str:
        with self.assertRaises(build.Wrong) as caught:
            prepare(app=app)
        return str(caught.exception)

    def test_no_handler(self) -> None:
        self.assertIn("def http(request)", self.refused("def main(): pass\n"))

    def test_async(self) -> None:
        self.assertIn("app.py:2: http is async", self.refused("import json\nasync def http(r): pass\n"))

    def test_syntax(self) -> None:
        self.assertIn("app.py:1:", self.refused("def http(:\n"))


class Warnings(unittest.TestCase):
    def warnings(self, app: str) -> list[str]:
        report = prepare(app=app + RUN)[0]
        return report["warnings"] + report["clock_warnings"]

    def test_what_the_build_freezes(self) -> None:
        for line, name in [
            ("import time as t\nclass C:\n    now = t.time()\n", "app.py:3: time.time"),
            ("import datetime\nx = datetime.datetime.now()\n", "datetime.datetime.now"),
            ("from datetime import datetime\nx = datetime.now()\n", "datetime.datetime.now"),
        ]:
            found = self.warnings(line)
            self.assertEqual(len(found), 1, (line, found))
            self.assertIn(name, found[0])

    def test_what_it_does_not(self) -> None:
        for line in [
            "import random\ndef f(): return random.random()\n",
            "import random\nf = lambda: random.random()\n",
            "def f():\n    import hashlib\n",
            "import random\nrng = random.Random(7)\n",
            "from datetime import timedelta\nday = timedelta(days=1)\n",
            "import time\nif __name__ == '__main__':\n    print(time.time())\n",
        ]:
            self.assertEqual(self.warnings(line), [], line)

    def test_what_does_not_exist(self) -> None:
        self.assertIn("lzma does not exist in WebAssembly", self.warnings("import lzma\n")[0])


class Files(unittest.TestCase):
    def test_sources_are_there_and_nothing_that_tools_left(self) -> None:
        _, files = prepare(app=RUN, lib__a="", dist__old="", venv__b="")
        self.assertTrue({"app.py", "lib/a.py"} <= files)
        self.assertFalse({"dist/old.py", "venv/b.py"} & files)


if __name__ == "__main__":
    unittest.main()
