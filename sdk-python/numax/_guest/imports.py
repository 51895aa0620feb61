"""Imports from the archives' bytecode, and adapts libraries to WebAssembly as they are imported."""

from __future__ import annotations

import importlib
import os
from importlib.machinery import SourceFileLoader
from types import CodeType, ModuleType
from typing import Any

from numax._guest import tree
from numax._guest.archive import PackedFile

ADAPTERS = {
    "anyio.to_thread": ("loop", "adapt_anyio"),
    "asyncio": ("loop", "adapt_asyncio"),
    "django.core.handlers.base": ("frameworks", "adapt_django_views"),
    "django.core.handlers.exception": ("frameworks", "adapt_django_middleware"),
    "flask.app": ("frameworks", "adapt_flask"),
    "hashlib": ("stdlib", "adapt_hashlib"),
    "http.client": ("http_client", "adapt_http_client"),
    "httpx": ("httpx_transport", "adapt_httpx"),
    "httpx2": ("httpx_transport", "adapt_httpx"),
    "rest_framework.views": ("frameworks", "adapt_rest_framework"),
    "s3transfer.futures": ("http_client", "adapt_s3transfer"),
    "socket": ("machine", "adapt_socket"),
    "sqlalchemy.dialects": ("frameworks", "adapt_sqlalchemy"),
    "starlette._exception_handler": ("frameworks", "adapt_starlette"),
    "urllib3.connection": ("http_client", "adapt_urllib3"),
    "urllib3.util.wait": ("http_client", "adapt_urllib3_wait"),
    "zoneinfo": ("stdlib", "adapt_zoneinfo"),
}
"""For a library's module: the module of this package and the function that gets it after its import."""

native: list[str] = []
"""The modules of the project's packages that are machine code."""

_compile_source = SourceFileLoader.get_code


def native_hint(error: BaseException | None) -> str:
    """Names the package whose machine code an import needed, or is empty."""
    seen = []
    while error and error not in seen:
        seen.append(error)
        if isinstance(error, ImportError):
            for name in (error.name or "", f"{error.name}.{getattr(error, 'name_from', '')}"):
                if any(f"{name}.".startswith(f"{module}.") for module in native):
                    return f"{name.partition('.')[0]}: machine code cannot run here. A guest can use packages that work as Python alone."
        error = error.__cause__ or error.__context__
    return ""


def _get_data(_loader: SourceFileLoader, path: str) -> bytes:
    with open(path, "rb", buffering=0) as file:
        return file.read()


def _get_code(loader: SourceFileLoader, name: str) -> CodeType | None:
    file = tree.find(os.path.abspath(loader.path))
    return (file.code() if isinstance(file, PackedFile) else None) or _compile_source(loader, name)


def _exec_module(loader: SourceFileLoader, module: ModuleType) -> None:
    code: Any = loader.get_code(module.__name__)
    try:
        exec(code, vars(module))
    except ImportError as error:
        if (hint := native_hint(error)) and hint not in getattr(error, "__notes__", ()):
            vars(error).setdefault("__notes__", []).append(hint)
        raise
    if module.__name__ in ADAPTERS and not loader.path.startswith("/app/"):
        adapter, function = ADAPTERS[module.__name__]
        if adapter == "loop":
            # First, or `loop` would be asked to adapt asyncio while it is still importing it.
            importlib.import_module("asyncio")
        getattr(importlib.import_module(f"numax._guest.{adapter}"), function)(module)


def install() -> None:
    """Changes the standard loader itself, because libraries recognise it by its class."""
    # By this file name, `warnings` and `logging` skip the frame as part of the import system.
    _exec_module.__code__ = _exec_module.__code__.replace(co_filename="<numax importlib._bootstrap>")
    for name, method in (("get_data", _get_data), ("get_code", _get_code), ("exec_module", _exec_module)):
        setattr(SourceFileLoader, name, method)
