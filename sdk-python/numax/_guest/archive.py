"""A read-only file tree in one byte string, with bytecode for each Python source.

The component holds archives outside the instance's memory, so everything is read on demand, including folder listings.
An archive starts with the offset and length of its root listing. A listing is a marshalled dict of `Entry` tuples.
"""

from __future__ import annotations

import marshal
import os
import warnings
import zlib
from collections.abc import Callable
from types import CodeType
from typing import BinaryIO, TypeAlias

Span: TypeAlias = tuple[int, int, bool]
"""An offset, a length, and whether those bytes are compressed."""

Entry: TypeAlias = tuple[bool, int, int, Span, Span | None]
"""Whether it is a folder, its size, its modification time in nanoseconds, its content or listing, and its bytecode."""

Reader: TypeAlias = Callable[[int, int], bytes]

HEADER = 8
CHUNK = 1 << 16


def pack(root: str, target: str, wanted: Callable[[str], bool], compress: bool) -> None:
    """Writes the paths below `root` that are `wanted` into the file `target`."""
    with open(target, "wb") as out, warnings.catch_warnings():
        warnings.simplefilter("ignore")
        out.write(bytes(HEADER))
        offset, length, _ = _Writer(out, wanted, compress).folder(root)
        out.seek(0)
        out.write(offset.to_bytes(4, "little") + length.to_bytes(4, "little"))


class _Writer:
    def __init__(self, out: BinaryIO, wanted: Callable[[str], bool], compress: bool) -> None:
        self._out, self._wanted, self._compress = out, wanted, compress

    def folder(self, folder: str) -> Span:
        listing: dict[str, Entry] = {}
        for name in sorted(os.listdir(folder)):
            path = f"{folder}/{name}"
            if not self._wanted(path):
                continue
            if os.path.isdir(path):
                listing[name] = (True, 0, 0, self.folder(path), None)
            else:
                about = os.stat(path)
                bytecode = self._bytecode(path) if name.endswith(".py") else None
                listing[name] = (False, about.st_size, about.st_mtime_ns, self._content(path), bytecode)
        return self._add(marshal.dumps(listing), compress=False)

    def _add(self, content: bytes, compress: bool) -> Span:
        return self._out.tell(), self._out.write(zlib.compress(content, 4) if compress else content), compress

    def _content(self, path: str) -> Span:
        with open(path, "rb", buffering=0) as file:
            if self._compress:
                return self._add(file.read(), compress=True)
            # In chunks: the instance that packs the project becomes the snapshot, and its memory never shrinks.
            start = self._out.tell()
            while chunk := file.read(CHUNK):
                self._out.write(chunk)
            return start, self._out.tell() - start, False

    def _bytecode(self, path: str) -> Span | None:
        with open(path, "rb", buffering=0) as file:
            try:
                code = compile(file.read(), path, "exec", dont_inherit=True)
            except (SyntaxError, ValueError, RecursionError, MemoryError):
                return None  # Importing the file reports the error.
        return self._add(marshal.dumps(code), self._compress)


class Archive:
    """An open archive. The build replaces `read` when the bytes move from a file into the component."""

    def __init__(self, read: Reader) -> None:
        self.read = read
        header = read(0, HEADER)
        self.root = PackedFolder(self, (int.from_bytes(header[:4], "little"), int.from_bytes(header[4:], "little"), False))

    def load(self, span: Span) -> bytes:
        offset, length, compressed = span
        stored = self.read(offset, length)
        return zlib.decompress(stored) if compressed else stored


class PackedFile:
    def __init__(self, archive: Archive, entry: Entry) -> None:
        self._archive = archive
        _, self.size, self.modified, self._content, self._bytecode = entry

    def reader(self) -> Reader:
        """A function that reads a range of the file, and stops at its end."""
        start, _, compressed = self._content
        if compressed:
            content = self._archive.load(self._content)
            return lambda offset, length: content[offset : offset + length]
        return lambda offset, length: self._archive.read(start + offset, min(length, self.size - offset)) if offset < self.size else b""

    def code(self) -> CodeType | None:
        return marshal.loads(self._archive.load(self._bytecode)) if self._bytecode else None


class PackedFolder:
    size = modified = 0

    def __init__(self, archive: Archive, span: Span) -> None:
        self._archive = archive
        self.entries: dict[str, Entry] = marshal.loads(archive.load(span))
        self._opened: dict[str, PackedFile | PackedFolder] = {}

    def get(self, name: str) -> PackedFile | PackedFolder | None:
        if name not in self._opened and (entry := self.entries.get(name)):
            self._opened[name] = PackedFolder(self._archive, entry[3]) if entry[0] else PackedFile(self._archive, entry)
        return self._opened.get(name)
