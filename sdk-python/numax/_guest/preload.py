"""Decides whether a project's top level must run in each instance, and which libraries the snapshot can then hold.

The build first runs the top level. If that reads a variable or draws random bytes, its memory is discarded: libraries keep state that
a second run would trip over. A fresh engine then imports only the libraries that the first run has loaded. One whose import fails,
or depends on the instance, is left to the instance too, and the build tries again without it.
"""

from __future__ import annotations

import importlib
import sys
from collections.abc import Iterable, Iterator
from itertools import accumulate

from numax import _frozen
from numax._frozen import Read

_LIBRARIES = (_frozen.PACKAGES, "/python/")


def depends_on_instance(read: Read, variables: list[str]) -> bool:
    """Whether the read could give something else in an instance. `variables` are the patterns of the names that can be set there.

    Libraries look for many variables that nobody sets, so theirs count only if they are granted. A node refuses the module if such a
    variable is set after all.
    """
    if read.kind == "random" or not read.library:
        return True
    if read.kind == "environment":
        return bool(variables)
    is_of_package = ":" in read.library
    # Nearly every library imports a standard module that reads a variable, so a grant of all names does not count for those.
    prefixes = tuple(pattern[:-1] for pattern in variables if pattern.endswith("*") and (is_of_package or pattern != "*"))
    return read.name in variables or read.name.startswith(prefixes)


def messages(reads: list[Read]) -> Iterator[str]:
    """Tells the author why the top level runs in each instance. `reads` are those that depend on it."""

    def location(read: Read) -> str:
        return f"{read.place} (through {read.library})" if read.library else read.place

    first = reads[0]
    action = {"variable": f"reads {first.name}", "environment": "reads the environment", "random": "draws random bytes"}[first.kind]
    yield f"note: {location(first)} {action}, so each instance runs the project's top level when it starts"
    for read in {read.place: read for read in reads if read.kind == "random"}.values():
        yield (
            f"warning: {location(read)} draws other random bytes in each instance. "
            "A key for sessions or tokens must be the same in all of them: pass it with --env"
        )


def _loaded_from(folders: tuple[str, ...]) -> list[str]:
    specs = {name: getattr(module, "__spec__", None) for name, module in list(sys.modules.items())}
    return [name for name, spec in specs.items() if spec and spec.name == name and (spec.origin or "").startswith(folders)]


def loaded_libraries() -> list[str]:
    return _loaded_from(_LIBRARIES)


def loaded_project_modules() -> list[str]:
    return _loaded_from((_frozen.APP,))


class _Interrupted(BaseException):
    """Ends an import. Python then forgets every module that it was importing, so all that depend on it are interrupted as well."""


class Preloader:
    """Imports libraries without the project. Pass `check` to `_frozen.watch`."""

    def __init__(self, variables: list[str], project_modules: list[str]) -> None:
        self._variables = variables
        self._project_modules = project_modules
        self._is_importing = False
        self._was_interrupted = False

    def check(self, read: Read) -> None:
        if self._is_importing and depends_on_instance(read, self._variables):
            self._was_interrupted = True
            raise _Interrupted

    def import_all(self, names: Iterable[str]) -> list[str]:
        """Returns the names that could be imported. If that is not all of them, the engine's memory is unfit for a snapshot."""
        accepted: list[str] = []
        results: dict[str, bool] = {}
        for name in names:
            for module in accumulate(name.split("."), "{}.{}".format):
                if module not in results:
                    results[module] = self._import(module)
                if not results[module]:
                    break
            else:
                accepted.append(name)
        return accepted

    def _import(self, name: str) -> bool:
        self._is_importing = True
        self._was_interrupted = False
        try:
            importlib.import_module(name)
            has_failed = False
        except BaseException:  # Django's models, for example, need the project's settings.
            has_failed = True
        self._is_importing = False
        from_project = [sys.modules.pop(module) for module in self._project_modules if module in sys.modules]
        return not (has_failed or self._was_interrupted or from_project)
