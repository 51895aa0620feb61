"""What componentize-py makes the engine of: CPython with the SDK and all handlers, and no module yet.

`numax build` calls `load` in an instance of the engine. The memory of that instance becomes the module's component.
"""

import importlib
import importlib.util
import inspect
import json
import os
import shutil
import sys
import time
import traceback
import weakref
from pathlib import Path
from types import ModuleType, SimpleNamespace
from typing import Any

import componentize_py_types
import wit_world
from componentize_py_types import Err
from wit_world.exports import job_handler
from wit_world.imports import (
    blobs, changes, claims, cluster, common, counters, crypto, database, docs, environment, expiring, http_types, info, jobs, lists, live,
    local, maps, messaging, monotonic_clock, outgoing_handler, passwords, pn_counters, registers, sets, sql, timers, turn,  # noqa: F401
)

INTERFACES = {
    interface.__name__.rpartition(".")[2]: interface
    for interface in (
        blobs, changes, claims, cluster, counters, crypto, database, docs, expiring, info, jobs, lists, live, local, maps, messaging,
        outgoing_handler, passwords, pn_counters, registers, sets, sql, timers, turn,
    )
}


class Ok(StopIteration):
    """Wraps the result of each host call, and is never raised. Its base stores `value` without running any Python code."""


componentize_py_types.Ok = Ok

# The real host takes the place of the node in memory.
host = sys.modules["numax._host"] = ModuleType("numax._host")
vars(host).update(INTERFACES, Err=Err, common=common, environment=environment)

from numax import _frozen, _handlers  # noqa: E402
from numax._guest import archive, exchange, files, handles, imports, machine, preload, rehearsal, tree, warm  # noqa: E402
from numax._handlers import ChangeHandler, JobHandler, Lifecycle, MessageHandler, PeerHandler, Run, TickHandler  # noqa: E402, F401
from numax._ids import Ids  # noqa: E402
from numax._incoming import IncomingHandler  # noqa: E402, F401
from numax._one_call import RequestHandler  # noqa: E402, F401
from numax._outgoing import send  # noqa: E402
from numax.errors import Denied  # noqa: E402

_handlers.job_types = job_handler
ids = Ids()


def next_id() -> str:
    now = time.time()
    if not now:
        # The clock of a module that may not read it stands still: its ids would not sort, and be stored like that for good.
        raise Denied("time = true")
    return ids.next(now)


vars(host).update(send=send, next_id=next_id)

# The standard library is inside componentize-py. It is copied out to be packed, with the SDK and its `ssl` and `pwd`.
SOURCE = Path(__file__).parent
UNUSABLE = {"ctypes", "curses", "ensurepip", "idlelib", "pydoc_data", "tkinter", "turtle.py", "turtledemo", "venv"}
for root, pattern in ((Path("/python"), "**/*.py"), (SOURCE, "numax/**/*.py")):
    for file in root.glob(pattern):
        if file.relative_to(root).parts[0] not in UNUSABLE:
            copy = SOURCE / "stdlib" / file.relative_to(root)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(file, copy)
shutil.copyfile(SOURCE / "numax/_guest/tls.py", SOURCE / "stdlib/ssl.py")
shutil.copyfile(SOURCE / "numax/_guest/users.py", SOURCE / "stdlib/pwd.py")

# componentize-py keeps the `weakref.finalize` that it finds after this import. `load` puts the real one back.
FINALIZE, weakref.finalize = weakref.finalize, handles.Finalizer
http_types.weakref = SimpleNamespace(finalize=handles.Finalizer)

READERS = {"python": wit_world.read_python, "packages": wit_world.read_packages, "app": wit_world.read_app}
"""The functions that read each archive once it is in the component."""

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
    if hint := imports.native_hint(error):
        text += "" if hint in text else f"{hint}\n"
        if hint.startswith("pydantic_core"):
            text += 'For FastAPI with Pydantic 1, see "Libraries" in .numax/sdk/README.md.\n'
    elif isinstance(error, ModuleNotFoundError) and (error.name or "") not in sys.stdlib_module_names:
        text += "A package from PyPI belongs into `dependencies` under [project] in pyproject.toml.\n"
    if any(read.name and read.library and read.name in text for read in reads):
        text += 'If a library needs a variable, grant it under `env` in policy.toml. See "Settings and secrets" in .numax/sdk/README.md.\n'
    return text.encode(errors="backslashreplace").decode()


def mount(paths: dict[str, str]) -> dict[str, archive.Archive]:
    """Imports and reads files from these archives from now on."""

    def reader(fd: int, pread: Any = os.pread) -> archive.Reader:
        def read(offset: int, length: int) -> bytes:
            content = b""
            while len(content) < length and (more := pread(fd, length - len(content), offset + len(content))):
                content += more
            return content

        return read

    opened.extend(os.open(path, os.O_RDONLY) for path in paths.values())
    archives = {name: archive.Archive(reader(fd)) for name, fd in zip(paths, opened)}
    tree.packed.update({name: found.root for name, found in archives.items()})
    files.install()
    imports.install()
    machine.install()
    for package in ("numax", "numax._guest"):
        sys.modules[package].__path__ = [f"/python/{package.replace('.', '/')}"]
    return archives


opened: list[int] = []
"""The descriptors of the archives during the build."""


def pack_python() -> None:
    archive.pack("/python", "/out/python.archive", lambda path: not path.endswith("/__pycache__"), compress=True)


def pack_packages() -> None:
    """Packs the dependencies, and finds those that cannot be imported without their machine code."""

    def wanted(path: str) -> bool:
        if path.endswith(".so") and ".libs/" not in path:
            imports.native.append(path.removeprefix("/packages/").partition(".")[0].replace("/", "."))
        return path != "/packages/bin" and not path.startswith("/packages/.") and not path.endswith((".so", ".libs", ".pyi", ".po"))

    archive.pack("/packages", "/out/.archive", wanted, compress=True)
    mount({"python": "/engine/python.archive", "packages": "/out/.archive"})
    broken = {}
    for package in sorted({name.partition(".")[0] for name in imports.native if "__mypyc" not in name}):
        try:
            importlib.import_module(package)
        except BaseException as error:
            if hint := imports.native_hint(error):
                broken[package] = hint
    Path("/out/.native.json").write_text(json.dumps({"modules": imports.native, "broken": broken}))


def library_imports(named: list[str]) -> list[str]:
    """The interfaces that libraries need, now or after a late import. `named` are the packages that the project imports."""
    packages = tree.packed["packages"].entries if "packages" in tree.packed else {}
    needed = ["crypto"] if packages or "hashlib" in named or "hashlib" in sys.modules else []
    if packages or "http.client" in sys.modules or {"http", "urllib", "xmlrpc"}.intersection(named):
        needed += ["outgoing-handler", "info"]
    if "numax.dbapi" in sys.modules:
        needed.append("database")
    return needed


class Again(Exception):
    """This engine's memory must not become the snapshot. The argument is the job for a fresh engine."""


def is_mistake(error: BaseException) -> bool:
    """Whether the top level would fail in this way with any variables."""
    return isinstance(error, (ImportError, NameError, SyntaxError)) or TOP_LEVEL in str(error)


def run_top_level(module: dict[str, Any]) -> list[_frozen.Read]:
    """Imports the project, and returns what its libraries have read. Raises `Again` if it must run in each instance."""
    failure, environment = None, dict(os.environ)
    with _frozen.watch(module["entry_file"]) as reads, files.watch_left_out() as opened_files:
        try:
            _handlers.module = importlib.import_module(module["entry"])
            warm.warm_up()
        except BaseException as error:
            failure = error
    relevant = [read for read in reads if preload.depends_on_instance(read, module["variables"])]
    if failure and (is_mistake(failure) or all(read.kind == "random" for read in relevant)):
        raise Err(explain(failure, reads))
    if not relevant:
        for warning in module["clock_warnings"]:
            print(f"warning: {warning}")
        return reads

    print(*preload.messages(relevant), sep="\n")
    if opened_files:
        raise Err(
            f"the top level reads {opened_files[0]}, which the build leaves out of the component. Pass its content with --env, or "
            'list the file under [tool.numax] include. See "Files" in .numax/sdk/README.md.'
        )
    libraries, project_modules = preload.loaded_libraries(), [*module["project_modules"], *preload.loaded_project_modules()]
    if failure:
        print(f"note: without variables, the top level ends with {failure!r}; the build has not checked the rest of it")
        for name in module["required"]:
            if name not in sys.modules and name not in sys.stdlib_module_names and not importlib.util.find_spec(name):
                raise Err(explain(ModuleNotFoundError(f"No module named {name!r}", name=name), []))
        libraries += [name for name in module["imported"] if name not in project_modules]
    # A library must also see what the project sets before it imports that library.
    variables = module["variables"] + [name for name, value in os.environ.items() if environment.get(name) != value]
    raise Again({**module, "preload": libraries, "project_modules": project_modules, "variables": variables})


def preload_libraries(module: dict[str, Any]) -> list[_frozen.Read]:
    """Imports the libraries alone, and returns what they have read. Raises `Again` if one must be left to the instance."""
    preloader = preload.Preloader(module["variables"], module["project_modules"])
    with _frozen.watch(module["entry_file"], preloader.check) as reads:
        accepted = preloader.import_all(module["preload"])
    if accepted != module["preload"]:
        raise Again({**module, "preload": accepted})
    warm.load_mime_types()
    _handlers.postponed_entry = module["entry"]
    return reads


def load_module(module: dict[str, Any]) -> None:
    """Prepares the snapshot of the module that this report of build.py describes."""
    files.left_out.update(module["left_out"])
    archive.pack("/app", "/out/app.archive", lambda path: path.removeprefix("/app/") not in files.left_out, compress=False)
    paths, broken = {"python": "/engine/python.archive", "app": "/out/app.archive"}, {}
    if os.path.exists("/packages/.archive"):
        native = json.loads(Path("/packages/.native.json").read_text())
        paths["packages"], imports.native[:], broken = "/packages/.archive", native["modules"], native["broken"]
    archives = mount(paths)

    real = {name: refuse(interface, TOP_LEVEL) for name, interface in INTERFACES.items()}
    info.client_address = lambda: None  # The top level may call a WSGI or ASGI app.
    exchange.unavailable = TOP_LEVEL
    try:
        reads = preload_libraries(module) if "preload" in module else run_top_level(module)
    except Again as again:
        Path("/out/again.json").write_text(json.dumps(again.args[0]))
        sys.stdout.flush()
        return
    for package, hint in broken.items():
        if package in module["required"]:
            raise Err(hint)
        print(f"warning: {hint}")

    needed = library_imports(module["modules"])
    if "job-handler" in module["exports"]:
        needed.append("wasi:http/types")  # See `_prevent_reuse` in loop.py.
    Path("/out/imports.json").write_text(json.dumps(needed))
    Path("/out/frozen-reads.json").write_text(json.dumps([read._asdict() for read in reads]), encoding="utf-8")
    exchange.unavailable = ""
    for name, interface in INTERFACES.items():
        vars(interface).update(real[name])
    rehearsal.rehearse()
    for name, interface in INTERFACES.items():
        if name.replace("_", "-") not in module["imports"] + needed:
            refuse(interface, f"the module was built without `{name}`: import what it uses of numax in a file of the project")
    sys.stdout.flush()
    for name, found in archives.items():
        found.read = READERS[name]
        os.close(opened.pop())
    tree.is_granted.cache_clear()
    warm.prepare_heap()


class WitWorld:
    """The engine's own export."""

    def load(self, job: str) -> None:
        """Does one job of a build: `pack-python`, `pack-packages`, or a report of build.py."""
        weakref.finalize = FINALIZE
        sys.path[:] = ["/app", "/packages", "/python"]
        sys.path_importer_cache.clear()
        sys.dont_write_bytecode = True
        try:
            if job == "pack-python":
                pack_python()
            elif job == "pack-packages":
                pack_packages()
            else:
                load_module(json.loads(job))
        except OSError as error:
            raise Err(f"cannot pack the module's files: {error}") from None
