"""Copies a project for its build, and decides which of its files stay out of the component."""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from pathlib import Path

IGNORED = ["node_modules", "__pycache__", "venv", ".*", "*.pyc", "*.egg-info", "policy.toml", "*.policy.toml"]
"""Names that not even the top level sees."""

OUTPUT = ["dist", "target"]

MARKS = [["pyvenv.cfg"], ["meta.json", "log"]]
"""The files by which a virtual environment and a datastore are recognised."""

PRIVATE = {
    "a possible secret": [
        "*.env", "env", "env.*", "*.key", "*.p8", "*.p12", "*.pfx", "*.jks", "*.keystore", "*.kdbx", "*.ppk", "*.tfstate", "*.tfvars",
        "*.token", "id_rsa*", "id_ecdsa*", "id_ed25519*", "numax.toml", "*compose*.yml", "*compose*.yaml",
    ],
    "a database": ["*.db", "*.db-*", "*.sqlite*", "*.dump"],
    "a log or backup": ["*.log", "*.bak", "*.orig", "*.tmp", "*.swp", "*.swo", "*~", "*#", "nohup.out"],
}

SECRET_NAMES = ["*secret*", "*credential*", "*password*", "*api?key*", "*apikey*", "token", "token.*", "keys", "instance"]
"""These do not apply to code, templates and static files: `reset_password.html` is no secret."""

PRIVATE_KEY = re.compile(rb"-----BEGIN [A-Z ]*PRIVATE KEY[A-Z ]*-----(?:\s|\\[rn])+[\w+/]{4}")

MAX_DATA = 32 << 20
"""Bytes of data files that are packed without an `include`. Each build copies them, and a node limits a component's size."""


def _matches(name: str, patterns: Iterable[str]) -> bool:
    return any(fnmatchcase(name, pattern) for pattern in patterns)


def _covers(patterns: Iterable[str], relative: Path) -> bool:
    """Whether a pattern matches the path or a folder above it."""
    return any(_matches(path.as_posix(), (Path(pattern).as_posix() for pattern in patterns)) for path in (relative, *relative.parents))


@dataclass
class Selection:
    """`written` and `granted` are folders of the policy. `include` and `exclude` are patterns of `[tool.numax]`."""

    project: Path
    written: Sequence[Path] = ()
    granted: Sequence[Path] = ()
    include: Sequence[str] = ()
    exclude: Sequence[str] = ()
    sources: Sequence[Path] = ()
    left_out: dict[str, str] = field(default_factory=dict)
    """Paths that only the top level can read, each with the reason."""
    data: dict[str, int] = field(default_factory=dict)
    """The sizes of the files that are packed by default, other than code."""

    def copy(self, out: Path) -> list[str]:
        """Copies the project and fills `left_out`. Returns warnings."""
        self._copy_folder(self.project, out, "")
        warnings, total = [], sum(self.data.values())
        for name in sorted(self.data, key=lambda name: -self.data[name]):
            if total <= MAX_DATA:
                break
            total -= self.data.pop(name)
            self.left_out[name] = "too large"
            warnings = [
                f"the project has over {MAX_DATA >> 20} MiB of data files, so handlers cannot read the largest, such as {name}. "
                "List them under `include` or `exclude` in [tool.numax]."
            ]
        return warnings

    def _copy_folder(self, folder: Path, out: Path, inherited: str) -> bool:
        """Returns whether anything in the folder is packed."""
        out.mkdir(parents=True)
        packs = False
        for path in sorted(folder.iterdir()):
            if self._is_ignored(path):
                continue
            relative = path.relative_to(self.project)
            name, included = relative.as_posix(), _covers(self.include, relative)
            if _covers(self.exclude, relative):
                reason = "excluded"
            else:
                reason = "" if included or path in self.sources else inherited or self._reason(path, relative)
            if path.is_dir():
                if self._copy_folder(path, out / path.name, reason):
                    reason = ""
                elif reason:
                    # The names inside stay out of the component too.
                    self.left_out = {inner: why for inner, why in self.left_out.items() if not inner.startswith(f"{name}/")}
            else:
                shutil.copy2(path, out / path.name)
                if not reason and not included and path.suffix != ".py":
                    self.data[name] = path.stat().st_size
            if reason:
                self.left_out[name] = reason
            packs = packs or not reason
        return packs

    def _is_ignored(self, path: Path) -> bool:
        if _matches(path.name, IGNORED) and path.name != ".well-known":
            return True
        if not path.is_dir():
            return not path.is_file()
        if path.is_symlink() and any(above.resolve().is_relative_to(path.resolve()) for above in path.parents):
            return True
        if any(all(os.path.exists(path / name) for name in names) for names in MARKS):
            return True
        is_output = path.name in OUTPUT and "static" not in path.relative_to(self.project).parts
        return (is_output or path in self.written) and not any(source.is_relative_to(path) for source in self.sources)

    def _reason(self, path: Path, relative: Path) -> str:
        name, real, root = path.name.lower(), path.resolve(), self.project.resolve()
        if any(real == folder.resolve() for folder in (*self.written, *self.granted)):
            return "a folder of the policy"
        if path.suffix == ".py" or (path / "__init__.py").is_file():
            return ""
        if path.is_symlink():
            return "a symbolic link"
        if not real.is_relative_to(root):
            return "a file outside the project"
        if {"templates", "static"}.isdisjoint(relative.parts):
            if _matches(name, SECRET_NAMES):
                return "a possible secret"
            if path.is_dir() and name in ("uploads", "backups", "snapshots"):
                return "a data folder"
        elif path.suffix in (".html", ".js", ".css"):
            return ""
        for reason, patterns in PRIVATE.items():
            if _matches(name, patterns):
                return reason
        if path.is_file():
            with path.open("rb") as file:
                if PRIVATE_KEY.search(file.read(1 << 16)):
                    return "a private key"
        return ""
