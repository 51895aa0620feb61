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

RUN = 16 << 10
"""Bytes of consecutive blocks that show that the small gaps of the heap are filled."""

_ballast: list[object] = []


def warm_up() -> None:
    for library, modules in FIRST_USE.items():
        for module in modules if library in sys.modules else ():
            with suppress(Exception):
                importlib.import_module(module)
    load_mime_types()
    for app in _instances("flask", "Flask"):
        app.url_map.update()
        app.jinja_env  # noqa: B018 (the property creates it)
    if "django.core.wsgi" in sys.modules or "django.core.asgi" in sys.modules:
        # Django imports the project's views at the first request. An error shows there again.
        with suppress(Exception):
            importlib.import_module("django.urls").get_resolver().url_patterns  # noqa: B018
    for environment in _instances("jinja2", "Environment"):
        # A loader may be unable to list, and a broken template fails in the request that uses it.
        with suppress(Exception):
            for name in environment.list_templates(extensions=("html", "j2", "jinja", "jinja2", "txt", "xml"))[:100]:
                with suppress(Exception):
                    environment.get_template(name)


def load_mime_types() -> None:
    if (mimetypes := sys.modules.get("mimetypes")) and not getattr(mimetypes, "inited", True):
        mimetypes.init()


def prepare_heap() -> None:
    """Keeps an instance from writing all over the snapshot. Each page that it changes is copied, and reset afterwards."""
    gc.collect(1)
    # A collection in a handler would write to every object.
    gc.freeze()
    # New objects would go into gaps on many pages. Fill the gaps of each size until the allocator hands out one long run.
    for size in (464, 208, 80, 32, 16, 2, None):
        previous = run = 0
        while run < RUN:
            block = object() if size is None else bytes(size)
            _ballast.append(block)
            step, previous = id(block) - previous, id(block)
            run = run + step if 0 < step < (size or 0) + 64 else 0


def _instances(module: str, name: str) -> list[Any]:
    kind = getattr(sys.modules.get(module), name, None)
    # Not `isinstance`, which would evaluate lazy proxies.
    return [found for found in gc.get_objects() if issubclass(type(found), kind)] if kind else []
