"""Runs pip on a local index, and checks which packages it installs, and what the build says about their releases."""

import subprocess
import sys
import tempfile
import unittest
import zipfile
from pathlib import Path

TOOLS = Path(__file__).parent.parent / "tools"


def publish(index, name, version, tag="py3-none-any", requires=(), attributes=""):
    """Adds a wheel, or a source archive if there is no tag."""
    folder, stem = index / name, f"{name.replace('-', '_')}-{version}"
    folder.mkdir(exist_ok=True)
    file = f"{stem}-{tag}.whl" if tag else f"{name}-{version}.tar.gz"
    metadata = ["Metadata-Version: 2.1", f"Name: {name}", f"Version: {version}", "Provides-Extra: more"]
    with zipfile.ZipFile(folder / file, "w") as wheel:
        wheel.writestr(f"{stem}.dist-info/METADATA", "\n".join(metadata + [f"Requires-Dist: {it}" for it in requires]))
        wheel.writestr(f"{stem}.dist-info/WHEEL", f"Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: {tag}\n")
        wheel.writestr(f"{stem}.dist-info/RECORD", "")
    with open(folder / "index.html", "a") as page:
        page.write(f'<!DOCTYPE html><a href="{file}" {attributes}>{file}</a>\n')


def install(index, requirements):
    """Installs into the folder `target` of the index, and returns the run of the check."""
    target, log = index / "target", index / "pip.log"
    pip = "--isolated install --quiet --only-binary=:all: --python-version=3.14 --disable-pip-version-check".split()
    places = ["--index-url", index.as_uri(), "--target", target, "--log", log]
    subprocess.run([sys.executable, "-B", TOOLS / "markers.py", *pip, *places, *requirements], check=True, capture_output=True)
    return subprocess.run([sys.executable, "-B", TOOLS / "downgrades.py", target, log, *requirements], capture_output=True, text=True)


class Downgrades(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.index = Path(folder.name)

    def test_markers_are_evaluated_for_the_python_of_the_module(self):
        markers = {
            "new": "python_version >= '3.14'",
            "old": "python_full_version < '3.14'",
            "wasi": "sys_platform == 'wasi' and os_name == 'posix'",
            "native": "platform_machine != 'wasm32' or platform_system != 'wasi'",
        }
        for name in markers:
            publish(self.index, f"direct-{name}", "1.0")
            publish(self.index, f"indirect-{name}", "1.0")
        publish(self.index, "indirect-wasi", "2.0", tag=None)
        publish(self.index, "parent", "1.0", requires=[f"indirect-{name}; ({it}) and extra == 'more'" for name, it in markers.items()])

        done = install(self.index, ["parent[more]", *(f"direct-{name}; {it}" for name, it in markers.items())])

        installed = sorted(path.name.partition("-")[0] for path in (self.index / "target").iterdir())
        self.assertEqual(installed, ["direct_new", "direct_wasi", "indirect_new", "indirect_wasi", "parent"])
        self.assertIn("indirect-wasi 2.0 has no wheel", done.stderr)

    def test_each_older_release_is_named_unless_it_was_asked_for(self):
        index = self.index
        direct = ["source-2fa", "other-abi", "other-python", "backtracked", "yanked", "preview", "current"]
        for name in [*direct, "pinned", "capped", "indirect"]:
            publish(index, name, "1.0")
        for name in ["source-2fa", "pinned", "capped", "indirect", "native", "current"]:
            publish(index, name, "2.0", tag=None)
        publish(index, "current", "2.0")
        publish(index, "other-abi", "2.0", tag="cp312-cp312-win_amd64")
        publish(index, "other-python", "2.0", attributes='data-requires-python="&lt;3.14"')
        publish(index, "backtracked", "2.0", requires=["native"])
        publish(index, "yanked", "2.0", attributes='data-yanked="broken"')
        publish(index, "preview", "2.0rc1", tag=None)
        publish(index, "parent", "1.0", requires=["capped<2", "indirect; extra == 'more'", "indirect<2; extra == 'other'"])

        done = install(index, [*direct, "pinned==1.0", "Parent[more]"])

        warning, *errors = done.stderr.splitlines()
        self.assertIn("warning: backtracked 1.0 is installed, because the dependencies of 2.0", warning)
        self.assertEqual([error.split()[0] for error in errors], ["indirect", "other-abi", "other-python", "source-2fa"])
        self.assertRegex(errors[0], 'indirect 2.0 has no wheel .* "indirect==1.0"')
        self.assertEqual(done.returncode, 1)
