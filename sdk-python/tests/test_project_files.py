import tempfile
import unittest
from pathlib import Path
from unittest import mock

from tools import project_files


class Packing(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.project, self.out = Path(folder.name, "project"), Path(folder.name, "out")

    def write(self, names, text=""):
        for name in names.split():
            (self.project / name).parent.mkdir(parents=True, exist_ok=True)
            (self.project / name).write_text(text)

    def packed(self, **rules):
        selection = project_files.Selection(self.project, **rules)
        self.warnings = selection.copy(self.out)
        files = [path.relative_to(self.out) for path in self.out.rglob("*") if path.is_file()]
        return {file.as_posix() for file in files if not any(file.is_relative_to(name) for name in selection.left_out)}

    def test_code_templates_and_data_are_packed(self):
        names = "app.py passwords.py templates/reset_password.html static/dist/env.js data/teas.json uploads/__init__.py ca.pem"
        self.write(names)
        self.assertEqual(self.packed(), set(names.split()))

    def test_secrets_and_stored_data_are_not(self):
        self.write(".env .git/config prod.env static/tls.KEY client_secret.json instance/config.py db.sqlite3 numax.toml id_rsa")
        self.write("store/meta.json store/log/1 py/pyvenv.cfg uploads/a.png assets/a.png ../outside.txt")
        self.write("account.json", '{"key": "-----BEGIN PRIVATE KEY-----\\nAAAA"}')
        for name, target in [("link.txt", ".env"), ("out.txt", "../outside.txt"), ("circle", ".")]:
            (self.project / name).symlink_to(target)
        self.assertEqual(self.packed(granted=[self.project / "assets"]), set())

    def test_include_and_exclude_override_the_defaults(self):
        self.write("keys/public.key keys/private.key docs/a/b.md")
        self.assertEqual(self.packed(include=["./keys/public.*"], exclude=["docs/"]), {"keys/public.key"})

    def test_the_largest_files_are_left_out_with_a_warning(self):
        self.write("small.txt", "x")
        self.write("large.txt wanted.txt", "x" * 20)
        with mock.patch.object(project_files, "MAX_DATA", 10):
            self.assertEqual(self.packed(include=["wanted.txt"]), {"small.txt", "wanted.txt"})
        self.assertIn("large.txt", self.warnings[0])
