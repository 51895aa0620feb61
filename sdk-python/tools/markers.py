"""Runs pip so that it evaluates the markers of dependencies for the module's Python.

    markers.py ARGUMENT...

pip's `--python-version` and `--platform` only select wheels. It evaluates a marker for the Python that runs it.
"""

from __future__ import annotations

import runpy
from typing import Any

from pip._vendor.packaging.markers import Marker

GUEST = {
    "implementation_name": "cpython",
    "implementation_version": "3.14.0",
    "os_name": "posix",
    "platform_machine": "wasm32",
    "platform_python_implementation": "CPython",
    "platform_release": "0.0.0",
    "platform_system": "wasi",
    "platform_version": "0.0.0",
    "python_full_version": "3.14.0",
    "python_version": "3.14",
    "sys_platform": "wasi",
}
"""What the Python inside componentize-py says of itself."""


def main() -> None:
    """The command line."""
    evaluate = Marker.evaluate

    def evaluate_for_guest(marker: Marker, environment: Any = None, *args: Any, **options: Any) -> bool:
        return evaluate(marker, {**(environment or {}), **GUEST}, *args, **options)

    setattr(Marker, "evaluate", evaluate_for_guest)  # noqa: B010 (mypy refuses an assignment to a method)
    runpy.run_module("pip", run_name="__main__", alter_sys=True)


if __name__ == "__main__":
    main()
