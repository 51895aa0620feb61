"""Files and late imports, in an app that imports almost nothing at its top level. One instance serves all cases."""

import os
import random
from importlib import import_module as late
from pathlib import Path

from numax import Counter, HttpError

HERE = Path(__file__).parent
AT_BUILD = len((HERE / "server.key").read_text())
writes = Counter("cases:writes")


def unimportable():
    import sys

    failed = []
    for name in sorted(sys.stdlib_module_names - {"antigravity", "this"}):
        try:
            name.startswith("_") or late(name)
        except ImportError:
            failed.append(name)
    return " ".join(failed)


def file_operations():
    """The results of a seeded sequence of operations. The expected checksum is that of CPython on Linux."""
    import shutil
    import tempfile

    dice = random.Random(1)

    def edit(path, other):
        mode, offset, size = dice.choice(["rb", "wb", "ab", "xb", "r+b", "w+b", "a+b"]), dice.randrange(20), dice.randrange(30)
        with open(path, mode) as file:
            file.seek(offset)
            if file.writable():
                file.write(other.name.encode() * 3)
                file.flush()
                file.truncate(size)
            return file.mode, file.seek(0), file.readable() and file.read(), file.seek(0, os.SEEK_END)

    def listing(*_):
        return [(str(path.relative_to(root)), path.is_dir() or path.stat().st_size) for path in sorted(Path(root).rglob("*"))]

    operations = [edit, edit, listing, os.replace, lambda *paths: shutil.copy2(*paths) and None]
    operations += [lambda path, _, f=f: f(path) for f in (os.mkdir, os.rmdir, os.remove, shutil.rmtree, Path.touch, Path.read_text)]
    with tempfile.TemporaryDirectory() as root:
        for _ in range(600):
            operation = dice.choice(operations)
            path, other = (Path(root, dice.choice(["a", "b", "c", "a/x", "b/y"])) for _ in range(2))
            try:
                yield operation(path, other)
            except OSError as error:
                # Systems differ in which of two faults they report.
                yield "failed" if operation is os.replace else type(error).__name__
    yield os.path.exists(root)


def temporary(mebibytes):
    with late("tempfile").TemporaryFile() as file:
        for _ in range(mebibytes):
            file.write(bytes(1 << 20))
        return file.tell() >> 20


def archives():
    import shutil
    import tempfile

    with tempfile.TemporaryDirectory() as folder, tempfile.NamedTemporaryFile("w+", suffix=".txt") as note:
        print("grün", file=note, flush=True)
        shutil.copytree(HERE / "data", f"{folder}/copy")
        for kind in ("zip", "gztar"):
            shutil.unpack_archive(shutil.make_archive(f"{folder}/packed", kind, f"{folder}/copy"), f"{folder}/{kind}")
        return Path(note.name).read_text().strip(), sorted(late("glob").glob("*/*.csv", root_dir=folder))


def rolled_back(request):
    writes.increment()
    late("fractions"), temporary(1), Path("data/teas.csv").read_text(), request.body
    raise HttpError(409, "rolled back")


def derived():
    import hashlib

    return hashlib.pbkdf2_hmac("sha1", b"password", b"salt", 2).hex(), hashlib.scrypt(b"", salt=b"", n=16, r=1, p=1, dklen=8).hex()


def over(variable):
    from urllib.request import urlopen

    with urlopen(f"{os.environ[variable]}/plain") as response:
        return response.read(), response.version


CASES = {
    "writes": writes.get,
    "codecs": lambda: ["ж".encode(codec).hex() for codec in ("koi8-r", "shift_jis", "gb18030", "utf-32-be", "cp1251")],
    "zone": lambda: late("datetime").datetime(2020, 7, 1, tzinfo=late("zoneinfo").ZoneInfo("America/New_York")).isoformat(),
    "zones": lambda: "Asia/Tokyo" in late("zoneinfo").available_timezones(),
    "csv": lambda: list(late("csv").DictReader((HERE / "data/teas.csv").open())),
    "resources": lambda: late("importlib.resources").files("data").joinpath("teas.csv").read_text().split()[0],
    "modules": lambda: [module.name for module in late("pkgutil").iter_modules(late("tomllib").__path__)],
    "source": lambda: late("inspect").getsource(derived).splitlines()[0],
    "sqlite": lambda: late("sqlite3").connect(":memory:").execute("select 1 + 1").fetchone(),
    "packed": lambda: sorted(os.listdir(HERE)),
    "secret": lambda: (HERE / "server.key").read_text(),
    "at-build": lambda: AT_BUILD,
    "overwrite": lambda: (HERE / "app.py").write_text(""),
    "create": lambda: open("new.txt", "w"),
    "operations": lambda: late("zlib").crc32(repr(list(file_operations())).encode()),
    "archives": archives,
    "full": lambda: temporary(65),
    "freed": lambda: temporary(2),
    "derived": derived,
    "socket": lambda: over("UPSTREAM"),
    "tls": lambda: over("UPSTREAM_TLS"),
    "thread": lambda: late("threading").Thread(target=print).start(),
    "unimportable": unimportable,
}


def http(request):
    if request.path == "/rolled-back":
        rolled_back(request)
    try:
        return str(CASES.get(request.path[1:], str)())
    except (OSError, RuntimeError) as error:
        return f"{type(error).__name__}: {error}", 400  # A 500 would end the instance.
