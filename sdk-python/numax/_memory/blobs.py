"""The interface `blobs` of a test node. A file is one entry, whose bytes do not count towards the turn's limits."""

from __future__ import annotations

import hashlib
import os
import re
from itertools import count
from typing import Any, NamedTuple

from numax._limits import refuse
from numax._memory.access import check, page, select, write
from numax._node import Memory

FAMILY = "blobs"
MAX_FILE, MAX_PIECE = 256 << 20, 1 << 20


class ServeOptions(NamedTuple):
    inline: bool
    filename: str | None


class File(NamedTuple):
    content: bytes
    content_type: str
    etag: str

    @property
    def size(self) -> int:
        return len(self.content)


class _Upload(NamedTuple):
    key: str
    content_type: str
    content: bytearray


_uploads: dict[int, _Upload] = {}
_ids = count(1)


def begin(key: str, content_type: str) -> int:
    check(FAMILY, key)
    if not re.fullmatch("[ -~]{0,1024}", content_type):
        refuse(f"the content type {content_type!r} is not a valid header value")
    _uploads[upload := next(_ids)] = _Upload(key, content_type or "application/octet-stream", bytearray())
    return upload


def append(upload: int, piece: bytes) -> None:
    content = _uploads[upload].content
    if len(content) + len(piece) > MAX_FILE:
        refuse("a file has at most 256 MiB")
    content.extend(piece)


def finish(upload: int) -> File:
    key, content_type, content = _uploads.pop(upload)
    file = File(bytes(content), content_type, hashlib.sha256(f"{content_type}\n".encode() + content).hexdigest()[:32])
    write(FAMILY, key, "", file)
    return file


def abort(upload: int) -> None:
    _uploads.pop(upload, None)


def stat(key: str) -> File | None:
    check(FAMILY, key)
    file: File | None = Memory.here.read(FAMILY, key, "")
    return file


def read(key: str, etag: str, offset: int, length: int) -> bytes:
    file = stat(key)
    if file is None or file.etag != etag:
        refuse(f"the file {key!r} was replaced or removed while it was being read", "Unavailable")
    return file.content[offset : offset + min(length, MAX_PIECE)]


def remove(key: str) -> None:
    if stat(key):
        write(FAMILY, key, "", None)


def keys(within: Any) -> Any:
    check(FAMILY, f"{within.prefix}*")
    return page(select([key for (family, key), row in Memory.here.rows.items() if family == FAMILY and row], within))


def serve(key: str, options: ServeOptions) -> str | None:
    file, task = stat(key), Memory.here.scheduler.task
    if task.client is None:
        refuse("a file can be served only during a request")
    if file is None:
        return None
    task.files[token := os.urandom(16).hex()] = file, options
    return token
