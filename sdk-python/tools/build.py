"""The first step of `numax build`: reads a module without running it, and prepares a folder to build from.

    build.py PROJECT ENTRY OUT REPORT RULES

copies the project into OUT. RULES is JSON with the fields of a `Selection`, and the granted `variables`.
It writes into REPORT, as JSON, the module to import, the interfaces that it imports and exports, the files to leave out, and the
warnings for its author. Messages for people go to standard error; the exit status is 1 when they say what is wrong.
Needs Python 3.10 and no packages.
"""

from __future__ import annotations

import ast
import json
import sys
from collections.abc import Iterator
from pathlib import Path

from project_files import Selection

HANDLERS = {"http": "incoming-handler", "run": "run", "init": "lifecycle", "shutdown": "lifecycle"}
"""The functions that are handlers, and the interface that a component exports for each."""

REGISTERED = {
    "every": "tick-handler",
    "cron": "tick-handler",
    "watch": "change-handler",
    "subscribe": "message-handler",
    "on_peer": "peer-handler",
}
"""Functions of `numax` that register a handler: a module that uses one exports it."""

INTERFACES = {
    "counters": ["Counter", "Counters"],
    "pn-counters": ["PnCounter", "PnCounters"],
    "registers": ["Register", "Registers"],
    "maps": ["Map", "Maps"],
    "sets": ["Set", "Sets"],
    "lists": ["List", "Lists"],
    "docs": ["Doc", "Docs"],
    "sql": ["sql"],
    "database": ["dbapi", "sqlalchemy"],
    "expiring": ["Expiring"],
    "claims": ["claims"],
    "blobs": ["Blob", "Blobs"],
    "jobs": ["queue"],
    "local": ["local"],
    "changes": ["watch"],
    "live": ["follow", "live"],
    "timers": ["cron", "every"],
    "messaging": ["publish", "subscribe"],
    "cluster": ["peers"],
    "info": ["info", "wsgi", "asgi"],
    "passwords": ["passwords"],
    "crypto": ["verify_jwt"],
    "outgoing-handler": ["fetch"],
}
"""The interfaces that a component imports when its module uses one of these names of `numax`."""

SPELLED_OUT = {name for interface in ("sql", "expiring", "claims", "blobs", "crypto") for name in INTERFACES[interface]}
"""Names that count only if the file mentions them, even after `from numax import *`. Older nodes lack their interfaces."""

ADDRESS = "sqlite+numax:"
"""How SQLAlchemy's address of the module's database begins. A file that has it uses `numax.sqlalchemy`."""

ALWAYS = ["environment", "turn"]
"""Interfaces that the SDK itself needs. There is nothing to grant for them."""

CLOCKS = {"time", "datetime"}
"""The modules that give top-level code the time of the build. `numax._frozen` finds uses of the environment and of randomness."""

HARMLESS = {"datetime.timedelta", "datetime.timezone", "datetime.date", "datetime.time", "datetime.datetime",
    "datetime.datetime.fromisoformat", "datetime.datetime.strptime", "time.sleep"}
"""The functions of those modules that do not read the clock."""

MISSING = {"ctypes", "lzma", "bz2", "mmap"}
"""Parts of the standard library that do not exist for WebAssembly."""


class Wrong(Exception):
    """Something that the module's author must repair."""


class Source:
    """One file of the module."""

    def __init__(self, path: Path, shown: str) -> None:
        self.shown = shown
        self.module = ".".join(Path(shown).with_suffix("").parts)
        try:
            self.tree = ast.parse(path.read_bytes(), shown)
        except SyntaxError as error:
            raise Wrong(f"{shown}:{error.lineno}:{error.offset}: {error.msg}\n    {(error.text or '').strip()}") from None
        self.names = dict(self._imports())

    def _imports(self) -> Iterator[tuple[str, str]]:
        """Every imported name and what it stands for: `from random import randint as r` is r → random.randint."""
        for node in ast.walk(self.tree):
            if isinstance(node, ast.Import):
                for alias in node.names:
                    local = alias.asname or alias.name.partition(".")[0]
                    yield local, alias.name if alias.asname else local
            elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
                for alias in node.names:
                    yield alias.asname or alias.name, f"{node.module}.{alias.name}"

    def modules(self) -> Iterator[str]:
        """Every module that is imported, wherever; `from a import b` may be the module a.b."""
        for node in ast.walk(self.tree):
            if isinstance(node, ast.Import):
                yield from (alias.name for alias in node.names)
            elif isinstance(node, ast.ImportFrom):
                package = self.shown.split("/")[: -node.level] if node.level else []
                module = ".".join(filter(None, [*package, node.module]))
                yield module
                yield from (f"{module}.{alias.name}" for alias in node.names)

    def dotted_strings(self) -> Iterator[str]:
        """Strings that may name a module, as Django's `"shop.urls"` does."""
        for node in ast.walk(self.tree):
            text = node.value if isinstance(node, ast.Constant) else None
            if isinstance(text, str) and "." in text and len(text) < 100:
                if all(part.isascii() and part.isidentifier() for part in text.split(".")):
                    yield text

    def dotted(self, node: ast.expr) -> str | None:
        """What a dotted name stands for, imports resolved: `r` → random.randint."""
        if isinstance(node, ast.Attribute):
            base = self.dotted(node.value)
            return base and f"{base}.{node.attr}"
        return self.names.get(node.id) if isinstance(node, ast.Name) else None

    def at(self, node: ast.stmt | ast.expr) -> str:
        return f"{self.shown}:{node.lineno}"

    def used(self) -> set[str]:
        """The names of `numax` that it uses; all of them if that cannot be told."""
        names = {name.rpartition(".")[2] for name in self.modules() if name.startswith("numax.")}
        packages = {local for local, name in self.names.items() if name == "numax"}
        if any(word.startswith(ADDRESS) for word in self.words()):
            names.add("sqlalchemy")
        attributes = 0
        uses = 0
        for node in ast.walk(self.tree):
            if isinstance(node, ast.Name):
                uses += node.id in packages
            elif isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id in packages:
                attributes += 1
                names.add(node.attr)
        everything = {name for offered in INTERFACES.values() for name in offered}
        everything -= SPELLED_OUT - names - set(self.words())
        everything -= set(INTERFACES["jobs"]) - names  # The word alone is too common, and `import *` leaves the name out.
        everything -= set(INTERFACES["database"]) - names  # `import *` leaves these modules out too.
        return everything if uses != attributes or "*" in names else names

    def words(self) -> Iterator[str]:
        """Every name, attribute and string in the file."""
        for node in ast.walk(self.tree):
            word = getattr(node, "id", None) or getattr(node, "attr", None) or getattr(node, "value", None)
            if isinstance(word, str):
                yield word

    def clock_warnings(self) -> Iterator[str]:
        """The engine prints these if the top level runs only during the build."""
        for node in at_top(self.tree):
            name = self.dotted(node.func) if isinstance(node, ast.Call) else None
            if name and name.partition(".")[0] in CLOCKS and name not in HARMLESS:
                yield f"{self.at(node)}: {name} at the top level reads the clock of the build. Call it in a handler."

    def warnings(self) -> Iterator[str]:
        """The imports that cannot work."""
        for statement in ast.walk(self.tree):
            for module in imported(statement):
                if module.partition(".")[0] in MISSING:
                    yield f"{self.shown}:{getattr(statement, 'lineno', 1)}: {module} does not exist in WebAssembly."


def imported(node: ast.AST) -> list[str]:
    """The modules that this very statement imports."""
    if isinstance(node, ast.Import):
        return [alias.name for alias in node.names]
    if isinstance(node, ast.ImportFrom) and node.module and not node.level:
        return [node.module]
    return []


def required(node: ast.AST) -> Iterator[str]:
    """The top-level packages that are imported outside `try` and `if`, also in functions."""
    yield from (module.partition(".")[0] for module in imported(node))
    for child in ast.iter_child_nodes(node):
        if not isinstance(child, (ast.Try, ast.If, ast.expr)):
            yield from required(child)


def at_top(tree: ast.Module) -> Iterator[ast.expr | ast.stmt]:
    """All nodes that run when the module is imported: everything but the bodies of functions."""
    stack: list[ast.AST] = list(tree.body)
    while stack:
        node = stack.pop()
        if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
            stack += node.decorator_list + node.args.defaults + [d for d in node.args.kw_defaults if d]
            continue
        if isinstance(node, ast.Lambda):
            continue
        if isinstance(node, ast.If) and _is_main(node.test):
            continue
        if isinstance(node, (ast.expr, ast.stmt)):
            yield node
        stack += ast.iter_child_nodes(node)


def _is_main(test: ast.expr) -> bool:
    return ast.unparse(test) in ("__name__ == '__main__'", "TYPE_CHECKING")


def sources(project: Path, entry: Path) -> list[Source]:
    """The entry and every file of the project that it imports, directly or not."""
    found: dict[Path, Source] = {}
    waiting = [entry]
    while waiting:
        path = waiting.pop()
        if path in found:
            continue
        found[path] = Source(path, path.relative_to(project).as_posix())
        named = [name for name in found[path].dotted_strings() if (project / f"{name.replace('.', '/')}.py").is_file()]
        for name in (*found[path].modules(), *named):
            base = project
            for part in filter(None, name.split(".")):
                base /= part
                waiting += [p for p in (base.with_suffix(".py"), base / "__init__.py") if p.is_file()]
    return list(found.values())


def handlers(entry: Source, used: set[str]) -> set[str]:
    """What numax calls: functions that the entry defines, and what the module registers."""
    found = {handler for name, handler in REGISTERED.items() if name in used}
    if found:
        found.add(HANDLERS["init"])
    if "queue" in used:
        found.add("job-handler")  # The policy declares the queues, so they need no `init`.
    for node in entry.tree.body:
        if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)) and node.name in HANDLERS:
            if isinstance(node, ast.AsyncFunctionDef):
                raise Wrong(f"{entry.at(node)}: {node.name} is async; numax calls plain functions: write `def {node.name}`.")
            found.add(HANDLERS[node.name])
        elif isinstance(node, ast.Assign) and any(isinstance(name, ast.Name) and name.id == "http" for name in node.targets):
            found.add(HANDLERS["http"])  # `http = numax.wsgi(app)`
    if HANDLERS["http"] in found:
        found.add("request-handler")
    if not found:
        raise Wrong(
            f"{entry.shown} has nothing that numax calls. Write for example:\n"
            f"    def http(request):\n        return 'hello'\n"
            f"or define run, init or shutdown, or register a function with queue, {', '.join(REGISTERED)}.\n"
            f"For Flask or Django, add `http = numax.wsgi(app)`. For Starlette, add `http = numax.asgi(app)`."
        )
    return found


def prepare(project: Path, entry: Path, out: Path, selection: Selection) -> dict[str, object]:
    """Does what the module's documentation says; returns the report."""
    files = sources(project, entry)
    used = set[str]().union(*(f.used() for f in files))
    found = sorted(handlers(files[0], used))
    interfaces = [name for name, offered in INTERFACES.items() if not used.isdisjoint(offered)]
    selection.sources = [project / f.shown for f in files]
    warnings = [w for f in files for w in f.warnings()] + selection.copy(out)
    return {
        "entry": files[0].module,
        "entry_file": files[0].shown,
        "project_modules": [f.module.removesuffix(".__init__") for f in files],
        "imports": ALWAYS + interfaces,
        "exports": found,
        "sources": [str(project / f.shown) for f in files],
        "warnings": list(dict.fromkeys(warnings)),
        "clock_warnings": list(dict.fromkeys(w for f in files for w in f.clock_warnings())),
        "imported": sorted({module for f in files for module in f.modules()}),
        "modules": sorted({module.partition(".")[0] for f in files for module in f.modules()}),
        "required": sorted({module for f in files for module in required(f.tree)}),
        "left_out": selection.left_out,
    }


def main() -> None:
    """The command line."""
    project, entry, out, report = map(Path, sys.argv[1:5])
    rules = json.loads(sys.argv[5])
    written, granted = ([Path(folder) for folder in rules[kind]] for kind in ("written", "granted"))
    try:
        result = prepare(project, entry, out, Selection(project, written, granted, rules["include"], rules["exclude"]))
    except Wrong as error:
        sys.exit(str(error))
    except OSError as error:
        sys.exit(f"cannot copy the module's sources to {out}: {error}")
    report.write_text(json.dumps({**result, "variables": rules["variables"]}), encoding="utf-8")


if __name__ == "__main__":
    main()
