"""Makes `open` and the functions of `os` see the files of `tree`. All other paths go to the host, as before."""

from __future__ import annotations

import errno
import io
import os
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import update_wrapper
from typing import Any

from numax._guest import tree
from numax._guest.archive import PackedFolder
from numax._guest.tree import Descriptor, Folder, Node, RawFile, TempFile, TempFolder, descriptors, failure

left_out: dict[str, str] = {}
"""The project's paths that are not in the component, each with the reason."""

_host_open, _host_listdir = io.open, os.listdir

_OPEN_FLAGS = {"r": 0, "w": os.O_CREAT | os.O_TRUNC, "x": os.O_CREAT | os.O_EXCL, "a": os.O_CREAT | os.O_APPEND}


class _Path:
    """A path that an app has passed, and what the tree has there."""

    def __init__(self, given: Any) -> None:
        if isinstance(given, int):
            self.given, self.absolute = given, ""
            self.node: Node | None = descriptors[given].node if given in descriptors else None
            return
        self.given = os.fspath(given)
        text = os.fsdecode(given)
        self.absolute = os.path.abspath(text) if text and "\0" not in text else ""
        self.node = tree.find(self.absolute) if self.absolute else None

    @property
    def name(self) -> str:
        return os.path.basename(self.absolute)

    @property
    def parent(self) -> Node | None:
        return tree.find(os.path.dirname(self.absolute)) if self.absolute else None

    def is_ours(self) -> bool:
        if self.node:
            return True
        if self.absolute.startswith(f"{tree.HOME}/"):
            return self.parent is not None
        # A granted folder can be mounted directly below /tmp.
        return self.absolute.startswith("/tmp/") and self.parent is not None and not self._is_mount()

    def _is_mount(self) -> bool:
        return tree.is_granted.__wrapped__(self.absolute[1:])

    def error(self, code: int) -> OSError:
        return failure(code, self.given, "write to /tmp, or to a folder under `fs` in the policy" if code == errno.EROFS else "")

    def existing(self) -> Node:
        if self.node is None:
            raise self.error(errno.ENOENT if isinstance(self.parent, Folder) else errno.ENOTDIR)
        return self.node

    def changeable(self) -> TempFile | TempFolder:
        node = self.existing()
        if not isinstance(node, (TempFile, TempFolder)):
            raise self.error(errno.EROFS)
        return node

    def siblings(self) -> dict[str, TempFile | TempFolder]:
        """The entries of its folder, to change them."""
        parent = self.parent
        if not isinstance(parent, TempFolder):
            raise self.error(errno.ENOTDIR if isinstance(parent, TempFile) else errno.EROFS)
        return parent.entries

    def explain(self, error: FileNotFoundError, creating: bool) -> OSError:
        """A better error for a path that the host does not have either."""
        if creating and isinstance(self.parent, PackedFolder):
            return self.error(errno.EROFS)
        for name, reason in left_out.items():
            if f"{self.absolute}/".startswith((f"/app/{name}/", f"/{name}/")):
                return failure(errno.ENOENT, self.given, f"the build left it out as {reason}; see [tool.numax] include")
        return error


def _open(path: _Path, flags: int, mode: int = 0o777) -> int:
    if path.node is None and flags & os.O_CREAT:
        path.node = path.siblings()[path.name] = TempFile()
    elif flags & os.O_CREAT and flags & os.O_EXCL:
        raise path.error(errno.EEXIST)
    if flags & os.O_ACCMODE != os.O_RDONLY:
        file = path.changeable()
        if isinstance(file, TempFolder):
            raise path.error(errno.EISDIR)
        if flags & os.O_TRUNC:
            file.resize(0)
    return Descriptor(path.existing(), flags).number


def _stat(path: _Path) -> os.stat_result:
    return tree.status(path.existing())


def _access(path: _Path, mode: int, effective_ids: bool = False) -> bool:
    if path.node is None or (mode & os.X_OK and not isinstance(path.node, Folder)):
        return False
    return not mode & os.W_OK or isinstance(path.node, (TempFile, TempFolder))


def _listdir(path: _Path) -> list[Any]:
    folder = path.existing()
    if not isinstance(folder, Folder):
        raise path.error(errno.ENOTDIR)
    names = list(folder.entries)
    if f"{path.absolute}/".startswith("/app/") and tree.is_granted("app"):
        # During the build, the top level also sees the files that are left out.
        with suppress(OSError):
            names = sorted({*names, *_host_listdir(path.absolute)})
    return [os.fsencode(name) for name in names] if isinstance(path.given, bytes) else names


class _DirEntry:
    def __init__(self, folder: Any, name: str) -> None:
        self.name, self.path = name, os.path.join(folder, name)

    def __fspath__(self) -> str:
        return self.path

    def is_dir(self, *, follow_symlinks: bool = True) -> bool:
        return os.path.isdir(self.path)

    def is_file(self, *, follow_symlinks: bool = True) -> bool:
        return os.path.isfile(self.path)

    def is_symlink(self) -> bool:
        return False

    is_junction = is_symlink

    def stat(self, *, follow_symlinks: bool = True) -> os.stat_result:
        return os.stat(self.path)

    def inode(self) -> int:
        return self.stat().st_ino


class _Scandir(Iterator[_DirEntry]):
    def __init__(self, path: _Path) -> None:
        self._entries = (_DirEntry(path.given, name) for name in _listdir(path))

    def __next__(self) -> _DirEntry:
        return next(self._entries)

    def __enter__(self) -> _Scandir:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._entries.close()


def _mkdir(path: _Path, mode: int = 0o777) -> None:
    if path.node:
        raise path.error(errno.EEXIST)
    path.siblings()[path.name] = TempFolder()


def _rmdir(path: _Path) -> None:
    folder = path.changeable()
    if not isinstance(folder, TempFolder):
        raise path.error(errno.ENOTDIR)
    if folder.entries:
        raise path.error(errno.ENOTEMPTY)
    del path.siblings()[path.name]


def _unlink(path: _Path) -> None:
    if isinstance(path.changeable(), TempFolder):
        raise path.error(errno.EISDIR)
    del path.siblings()[path.name]


def _readlink(path: _Path) -> str:
    path.existing()
    raise path.error(errno.EINVAL)


def _chmod(path: _Path, mode: int) -> None:
    """WASI has no permission bits."""
    path.changeable()


def _truncate(path: _Path, length: int) -> None:
    descriptors.pop(_open(path, os.O_WRONLY)).ftruncate(length)


def _utime(path: _Path, times: tuple[float, float] | None = None, *, ns: tuple[int, int] | None = None) -> None:
    path.changeable().modified = ns[1] if ns else int(times[1] * 1e9) if times else time.time_ns()


def _by_path(host: Callable[..., Any], ours: Callable[..., Any]) -> Callable[..., Any]:
    def dispatch(path: Any = None, *args: Any, **options: Any) -> Any:
        found = _Path("." if path is None and ours in (_listdir, _Scandir) else path)
        if options.get("dir_fd") is not None or not found.is_ours():
            try:
                return host(path, *args, **options)
            except FileNotFoundError as error:
                raise found.explain(error, creating=ours is _mkdir) from None
        return ours(found, *args, **{name: value for name, value in options.items() if name not in ("dir_fd", "follow_symlinks")})

    return dispatch


def _by_descriptor(host: Callable[..., Any]) -> Callable[..., Any]:
    def dispatch(fd: Any, *args: Any) -> Any:
        number = fd.fileno() if hasattr(fd, "fileno") else fd
        if number not in descriptors:
            return host(fd, *args)
        if host.__name__ == "close":
            del descriptors[number]
            return None
        return getattr(descriptors[number], host.__name__)(*args)

    return dispatch


def _renaming(host: Callable[..., None]) -> Callable[..., None]:
    def rename(src: Any, dst: Any, **folders: int | None) -> None:
        source, target = _Path(src), _Path(dst)
        if any(folders.values()) or not (source.is_ours() or target.is_ours()):
            return host(src, dst, **folders)
        if not (source.is_ours() and target.is_ours()):
            os.stat(src), os.stat(os.path.dirname(target.absolute))
            raise source.error(errno.EXDEV)
        node, old, new = source.changeable(), source.siblings(), target.siblings()
        if target.absolute.startswith(f"{source.absolute}/"):
            raise source.error(errno.EINVAL)
        if target.node and target.node is not node:
            (_rmdir if isinstance(node, TempFolder) else _unlink)(target)
        new[target.name] = old.pop(source.name)

    return rename


def _open_file(
    file: Any,
    mode: str = "r",
    buffering: int = -1,
    encoding: str | None = None,
    errors: str | None = None,
    newline: str | None = None,
    closefd: bool = True,
    opener: Callable[[Any, int], int] | None = None,
) -> Any:
    def on_host(opener: Callable[[Any, int], int] | None) -> Any:
        return _host_open(file, mode, buffering, encoding, errors, newline, closefd, opener)

    path, updating = _Path(file), "+" in mode
    kind = mode.replace("+", "", 1).replace("b" if "b" in mode else "t", "", 1)
    if kind not in _OPEN_FLAGS or not (opener or path.is_ours()):
        try:
            return on_host(opener)
        except FileNotFoundError as error:
            raise path.explain(error, creating=kind != "r") from None
    if "b" in mode and (encoding, errors, newline) != (None, None, None):
        raise ValueError("binary mode takes no encoding, errors or newline argument")
    if "b" not in mode and buffering == 0:
        raise ValueError("text mode needs a buffer")

    flags = _OPEN_FLAGS[kind] | (os.O_RDWR if updating else os.O_RDONLY if kind == "r" else os.O_WRONLY)
    number = file if isinstance(file, int) else opener(path.given, flags) if opener else _open(path, flags)
    if number not in descriptors:
        return on_host(lambda _name, _flags: number)
    raw = RawFile(number, path.given, f"{kind.replace('w', 'r')}b+" if updating else f"{kind}b", closefd)
    if isinstance(descriptors[number].node, Folder):
        raw.close()
        raise path.error(errno.EISDIR)
    if kind == "a":
        raw.seek(0, os.SEEK_END)
    if buffering == 0:
        return raw
    layer = io.BufferedRandom if updating else io.BufferedReader if kind == "r" else io.BufferedWriter
    buffered: Any = layer(raw, buffering if buffering > 1 else 8192)
    if "b" in mode:
        return buffered
    text: Any = io.TextIOWrapper(buffered, encoding, errors, newline, line_buffering=buffering == 1)
    text.mode = mode
    return text


@contextmanager
def watch_left_out() -> Iterator[list[str]]:
    """Lists the project's files that the code in the `with` block opens although they are not in the component."""
    opened: list[str] = []
    host_open: Callable[..., Any] = _host_open

    def watched(file: Any, *args: Any) -> Any:
        stream = host_open(file, *args)
        if (path := _Path(file).absolute).startswith("/app/"):
            opened.append(path.removeprefix("/app/"))
        return stream

    globals()["_host_open"] = watched
    try:
        yield opened
    finally:
        globals()["_host_open"] = host_open


def install() -> None:
    """Replaces the functions in every loaded module, including the copies that `from os import stat` has made."""
    by_path: dict[str, Callable[..., Any]] = {
        "access": _access, "chmod": _chmod, "listdir": _listdir, "lstat": _stat, "mkdir": _mkdir, "open": _open, "readlink": _readlink,
        "remove": _unlink, "rmdir": _rmdir, "scandir": _Scandir, "stat": _stat, "truncate": _truncate, "unlink": _unlink, "utime": _utime,
    }
    by_descriptor = (os.close, os.dup, os.fdatasync, os.fstat, os.fsync, os.ftruncate, os.lseek, os.pread, os.read, os.write)
    replacements: dict[Any, Callable[..., Any]] = {_host_open: _open_file}
    replacements.update({getattr(os, name): _by_path(getattr(os, name), ours) for name, ours in by_path.items()})
    replacements.update({host: _by_descriptor(host) for host in by_descriptor})
    replacements.update({host: _renaming(host) for host in (os.rename, os.replace)})
    # Like a built-in function, a `staticmethod` does not turn into a method when a class keeps it.
    by_id = {id(host): staticmethod(update_wrapper(ours, host)) for host, ours in replacements.items()}
    for name, module in list(sys.modules.items()):
        if not name.startswith("numax."):
            vars(module).update({key: by_id[id(value)] for key, value in vars(module).items() if id(value) in by_id})
    os.supports_follow_symlinks.update((os.stat, os.utime))
