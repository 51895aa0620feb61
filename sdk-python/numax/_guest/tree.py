"""The files that an instance has without a grant: the archives of its component, and `/tmp` and a home folder in its own memory.

They do not go through WASI, where every read is a commit point. So an import or a template never ends a turn.
"""

from __future__ import annotations

import errno
import io
import os
import stat
import time
from collections.abc import Iterator
from functools import cache
from typing import Any, TypeAlias

from numax._guest.archive import PackedFile, PackedFolder, Reader

TEMP_LIMIT = 64 << 20
"""Bytes in `/tmp`: a quarter of an instance's default memory, which leaves room to read them back."""

HOME = "/.home"
"""The home folder. It is not in `/tmp`, where an app may keep uploads that a library would take for its settings."""

_host_stat = os.stat


def failure(code: int, path: object = None, hint: str = "") -> OSError:
    message = os.strerror(code) + (hint and f" ({hint})")
    return OSError(code, message) if path is None else OSError(code, message, path)


class TempFile:
    used = 0
    """Bytes in all files, including those that are removed but still open."""

    def __init__(self) -> None:
        self.content = bytearray()
        self._modified: int | None = None

    def __del__(self) -> None:
        TempFile.used -= self.size

    @property
    def size(self) -> int:
        return len(self.content)

    @property
    def modified(self) -> int:
        # The clock needs a grant, so it is read only when somebody asks. Plain uploads never do.
        if self._modified is None:
            self._modified = time.time_ns()
        return self._modified

    @modified.setter
    def modified(self, nanoseconds: int) -> None:
        self._modified = nanoseconds

    def reader(self) -> Reader:
        return lambda offset, length: bytes(memoryview(self.content)[offset : offset + length])

    def resize(self, size: int) -> None:
        growth = size - self.size
        if size < 0:
            raise failure(errno.EINVAL)
        if TempFile.used + growth > TEMP_LIMIT:
            raise failure(errno.ENOSPC, hint=f"/tmp holds {TEMP_LIMIT >> 20} MiB; for more, grant a folder as /tmp under `fs`")
        self.content[size:] = bytes(max(growth, 0))
        TempFile.used += growth
        self._modified = None

    def write(self, offset: int, content: bytes) -> None:
        self.resize(max(self.size, offset + len(content)))
        self.content[offset : offset + len(content)] = content


class TempFolder:
    size = modified = 0

    def __init__(self) -> None:
        self.entries: dict[str, TempFile | TempFolder] = {}

    def get(self, name: str) -> TempFile | TempFolder | None:
        return self.entries.get(name)


Folder: TypeAlias = PackedFolder | TempFolder
Node: TypeAlias = Folder | PackedFile | TempFile

packed: dict[str, PackedFolder] = {}
"""The roots of the archives: `python`, `packages` and `app`."""

temp = TempFolder()
home = TempFolder()


@cache
def is_granted(name: str) -> bool:
    """Whether the policy provides this top-level folder. It then hides `/tmp`, or a project folder of the same name."""
    try:
        _host_stat(f"/{name}")
    except OSError:
        return False
    return True


def _routes(path: str) -> Iterator[tuple[Folder, list[str]]]:
    names = [name for name in path.split("/") if name]
    first = names[0] if names else ""
    if first in packed:
        yield packed[first], names[1:]
    if first == "tmp" and not is_granted(first):
        yield temp, names[1:]
    if f"/{first}" == HOME:
        yield home, names[1:]
    # The working directory is `/`. The project shows there too, so that relative paths find it as well as granted folders.
    if "app" in packed and (not first or first in packed["app"].entries) and (first in packed or not is_granted(first)):
        yield packed["app"], names


def find(path: str) -> Node | None:
    """The node at an absolute, normalised path."""
    for root, names in _routes(path):
        node: Node | None = root
        for name in names:
            node = node.get(name) if isinstance(node, Folder) else None
        if node:
            return node
    return None


def status(node: Node) -> os.stat_result:
    mode = stat.S_IFDIR | 0o555 if isinstance(node, Folder) else stat.S_IFREG | 0o444
    if isinstance(node, (TempFile, TempFolder)):
        mode |= stat.S_IWUSR
    when = node.modified
    times = [when // 10**9] * 3 + [when / 1e9] * 3 + [when] * 3
    return os.stat_result((mode, id(node), 0, 1, 0, 0, node.size, *times, io.DEFAULT_BUFFER_SIZE, -(-node.size // 512), 0))


class Descriptor:
    """An open node. Its methods stand in for the functions of `os` with the same names."""

    FIRST = 1 << 20
    """The lowest number, far above those of the C library."""

    def __init__(self, node: Node, flags: int) -> None:
        self.node, self._flags, self._position = node, flags, 0
        self._read = None if isinstance(node, Folder) else node.reader()
        self.number = self.dup()

    def dup(self) -> int:
        number = max(descriptors, default=self.FIRST) + 1
        descriptors[number] = self
        return number

    def pread(self, length: int, offset: int) -> bytes:
        if self._read is None:
            raise failure(errno.EISDIR)
        if self._flags & os.O_ACCMODE == os.O_WRONLY:
            raise failure(errno.EBADF)
        if length < 0 or offset < 0:
            raise failure(errno.EINVAL)
        return self._read(offset, length)

    def read(self, length: int) -> bytes:
        content = self.pread(length, self._position)
        self._position += len(content)
        return content

    def _writable(self) -> TempFile:
        if not isinstance(self.node, TempFile) or self._flags & os.O_ACCMODE == os.O_RDONLY:
            raise failure(errno.EBADF)
        return self.node

    def write(self, buffer: Any) -> int:
        content = bytes(memoryview(buffer))
        if self._flags & os.O_APPEND:
            self._position = self.node.size
        if content:
            self._writable().write(self._position, content)
        self._position += len(content)
        return len(content)

    def lseek(self, offset: int, whence: int) -> int:
        base = {os.SEEK_SET: 0, os.SEEK_CUR: self._position, os.SEEK_END: self.node.size}.get(whence)
        if base is None or base + offset < 0:
            raise failure(errno.EINVAL)
        self._position = base + offset
        return self._position

    def ftruncate(self, size: int) -> None:
        self._writable().resize(size)

    def fstat(self) -> os.stat_result:
        return status(self.node)

    def fsync(self) -> None:
        """There is no disk to write to."""

    fdatasync = fsync


descriptors: dict[int, Descriptor] = {}


class RawFile(io.RawIOBase):
    """What `io.FileIO` is for a descriptor of the C library."""

    def __init__(self, number: int, name: object, mode: str, closefd: bool) -> None:
        self._number, self.name, self.mode, self.closefd = number, name, mode, closefd

    def fileno(self) -> int:
        if self.closed:
            raise ValueError("I/O operation on closed file")
        return self._number

    def readable(self) -> bool:
        return "r" in self.mode or "+" in self.mode

    def writable(self) -> bool:
        return "r" not in self.mode or "+" in self.mode

    def seekable(self) -> bool:
        return True

    def _descriptor(self) -> Descriptor:
        if self.fileno() not in descriptors:
            raise failure(errno.EBADF)
        return descriptors[self._number]

    def readinto(self, buffer: Any) -> int:
        view = memoryview(buffer).cast("B")
        content = self._descriptor().read(len(view))
        view[: len(content)] = content
        return len(content)

    def readall(self) -> bytes:
        return self._descriptor().read(self._descriptor().node.size)

    def write(self, buffer: Any) -> int:
        return self._descriptor().write(buffer)

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        return self._descriptor().lseek(offset, whence)

    def truncate(self, size: int | None = None) -> int:
        size = self.tell() if size is None else size
        self._descriptor().ftruncate(size)
        return size

    def close(self) -> None:
        if self.closefd and not self.closed:
            descriptors.pop(self._number, None)
        super().close()
