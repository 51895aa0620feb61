"""What componentize-py makes the engine of: CPython with the SDK and all handlers, and no module yet.

`numax build` calls `load` in an instance of the engine. The memory of that instance becomes the module's component.
"""

import codecs
import gc
import importlib
import inspect
import json
import linecache
import shutil
import sys
import traceback
from pathlib import Path
from types import ModuleType

# Tracebacks import these when they are printed, and at run time there are no files.
import ast, tokenize, unicodedata  # noqa: E401, F401

# So does `strptime`, by a name that nobody would think of.
import _strptime  # noqa: F401

from componentize_py_types import Err
from wit_world.imports import (
    changes, cluster, common, counters, docs, environment, info, lists, live, local, maps, messaging, outgoing_handler, passwords,
    pn_counters, registers, sets, timers, turn,
)

# An encoding is imported when it is first used: those of host names, and the usual ones of files.
for encoding in ("ascii", "cp437", "cp1252", "idna", "latin-1", "punycode", "unicode-escape", "utf-8-sig", "utf-16", "utf-16-be", "utf-16-le"):
    codecs.lookup(encoding)

INTERFACES = {
    interface.__name__.rpartition(".")[2]: interface
    for interface in (
        changes, cluster, counters, docs, info, lists, live, local, maps, messaging, outgoing_handler, passwords, pn_counters,
        registers, sets, timers, turn,
    )
}

# The real host takes the place of the node in memory.
host = sys.modules["numax._host"] = ModuleType("numax._host")
vars(host).update(INTERFACES, Err=Err, common=common, environment=environment)

from numax import _frozen, _handlers  # noqa: E402
from numax._handlers import ChangeHandler, Lifecycle, MessageHandler, PeerHandler, Run, TickHandler  # noqa: E402, F401
from numax._incoming import IncomingHandler  # noqa: E402, F401
from numax._outgoing import send  # noqa: E402

vars(host).update(send=send)

# The standard library is inside componentize-py, and `load` needs it as files.
for file in Path("/python").rglob("*.py"):
    copy = Path(__file__).with_name("stdlib") / file.relative_to("/python")
    copy.parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(file, copy)

TOP_LEVEL = "the top level runs while the module is built, and cannot call numax. Do it in a function, for example in init()"


def refuse(interface: ModuleType, why: str) -> dict[str, object]:
    """Makes every function of an interface raise, where a call would end the instance without a word. Returns the real ones."""

    def refused(*_: object) -> None:
        raise RuntimeError(why)

    real = {name: f for name, f in vars(interface).items() if inspect.isfunction(f) and f.__module__ == interface.__name__}
    vars(interface).update(dict.fromkeys(real, refused))
    return real


def explain(error: BaseException, reads: list[_frozen.Read]) -> str:
    """The traceback, without the frames of the SDK and of the import system."""
    told = traceback.TracebackException.from_exception(error)
    told.stack[:] = [frame for frame in told.stack if frame.filename.startswith(("/app/", "/packages/"))]
    text = "".join(told.format()).replace('File "/app/', 'File "')
    native = sorted({file.parts[2].partition(".")[0] for file in Path("/packages").rglob("*.so")})
    if isinstance(error, ImportError) and (needed := [name for name in native if name in text]):
        text += f"{', '.join(needed)}: machine code cannot run here. A guest can use packages that work as Python alone.\n"
    elif isinstance(error, ModuleNotFoundError) and (error.name or "") not in sys.stdlib_module_names:
        text += "A package from PyPI belongs into `dependencies` under [project] in pyproject.toml.\n"
    if isinstance(error, FileNotFoundError):
        text += "A file of the project is found beside the code: Path(__file__).parent / NAME.\n"
    if any(read.name and read.name in text for read in reads):
        text += 'No environment variable is set during the build. See "Settings and secrets" in .numax/sdk/README.md.\n'
    return text.encode(errors="backslashreplace").decode()


def keep_sources() -> None:
    """Keeps the lines of the project's own files, for tracebacks at run time."""
    for module in list(sys.modules.values()):
        file = getattr(module, "__file__", None)
        if isinstance(file, str) and file.startswith("/app/"):
            # An entry without a time is never compared with its file.
            linecache.cache[file] = (0, None, linecache.getlines(file), file)


class WitWorld:
    """The engine's own export."""

    def load(self, report: str) -> None:
        """Runs the top level of the module that `report`, of build.py, describes."""
        module = json.loads(report)
        sys.path[:] = ["/app", "/packages", "/python"]
        sys.path_importer_cache.clear()
        sys.pycache_prefix = "/bytecode"
        real = {name: refuse(interface, TOP_LEVEL) for name, interface in INTERFACES.items()}
        try:
            with _frozen.watch() as reads:
                _handlers.module = importlib.import_module(module["entry"])
        except BaseException as error:
            raise Err(explain(error, reads)) from None
        Path("/out/frozen-reads.json").write_text(json.dumps([read._asdict() for read in reads]), encoding="utf-8")
        for name, interface in INTERFACES.items():
            vars(interface).update(real[name])
            if name.replace("_", "-") not in module["imports"]:
                refuse(interface, f"the module was built without `{name}`: import what it uses of numax in a file of the project")
        keep_sources()
        # A collection in a handler would write to every page of the snapshot, and so copy it.
        gc.freeze()
