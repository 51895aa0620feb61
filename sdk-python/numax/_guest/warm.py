"""Does before the snapshot what libraries do on first use, so that no fresh instance has to. Nothing here runs a handler.

This only saves time: whatever is not prepared here is loaded from the archives when it is needed.
"""

from __future__ import annotations

import gc
import importlib
import sys
from contextlib import suppress
from typing import Any

FIRST_USE = {
    "anyio": ["anyio._backends._asyncio", "anyio.to_thread"],
    "datetime": ["_strptime"],
    "http.client": ["encodings.idna"],
    "requests": ["netrc"],
}
"""Modules that a library imports on its usual path, and that take milliseconds to load."""


def warm_up() -> None:
    for library, modules in FIRST_USE.items():
        for module in modules if library in sys.modules else ():
            with suppress(ImportError):
                importlib.import_module(module)
    if (mimetypes := sys.modules.get("mimetypes")) and not getattr(mimetypes, "inited", True):
        mimetypes.init()
    for app in _instances("flask", "Flask"):
        app.url_map.update()
        app.jinja_env  # noqa: B018 (the property creates it)
    for environment in _instances("jinja2", "Environment"):
        # A loader may be unable to list, and a broken template fails in the request that uses it.
        with suppress(Exception):
            for name in environment.list_templates(extensions=("html", "j2", "jinja", "jinja2", "txt", "xml"))[:100]:
                with suppress(Exception):
                    environment.get_template(name)


def _instances(module: str, name: str) -> list[Any]:
    kind = getattr(sys.modules.get(module), name, None)
    # Not `isinstance`, which would evaluate lazy proxies.
    return [found for found in gc.get_objects() if issubclass(type(found), kind)] if kind else []
