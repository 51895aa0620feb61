"""Files of up to 256 MiB, which every node stores. A reader sees the whole old file or the whole new one."""

from __future__ import annotations

import errno
import io
from collections.abc import AsyncIterable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any, NamedTuple, Protocol

from numax import _host
from numax._values import Data, data, text
from numax._wsgi import GatewayResponse
from numax.errors import call
from numax.families import _pages

PIECE = 256 << 10
"""The most bytes that one call passes to the host or gets from it. The host allows 1 MiB; smaller pieces need less memory."""


class Readable(Protocol):
    """A file-like object."""

    def read(self, size: int, /) -> Data: ...


class BlobInfo(NamedTuple):
    """Describes one version of a file."""

    size: int
    """The length in bytes."""
    content_type: str
    """The media type, such as `image/png`."""
    etag: str
    """Identifies the content and its type. The `ETag` header has this text in quotes."""


def _info(metadata: Any) -> BlobInfo:
    return BlobInfo(metadata.size, metadata.content_type, metadata.etag)


def _chunks(source: Any) -> Iterable[Data]:
    if isinstance(source, (str, bytes, bytearray, memoryview)):
        return (source,)
    if hasattr(source, "read"):
        return iter(lambda: data(source.read(PIECE), "what `read` returns"), b"")
    if isinstance(source, Iterable):
        return source
    hint = "; use `await put_async(…)`" if isinstance(source, AsyncIterable) else ""
    raise TypeError(f"the source of a file must be bytes, a str, a file-like object or an iterable, not {type(source).__name__}{hint}")


def _append(upload: int, chunk: Data) -> None:
    whole = data(chunk, "a chunk of a file")
    for at in range(0, len(whole), PIECE):
        call(_host.blobs.append, upload, whole[at : at + PIECE])


class _Reader(io.RawIOBase):
    """Reads one version of a file."""

    def __init__(self, key: str, info: BlobInfo) -> None:
        self._key, self._info, self._offset = key, info, 0

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        target = offset + (0, self._offset, self._info.size)[whence]
        if target < 0:
            raise OSError(errno.EINVAL, "cannot seek before the start of the file")
        self._offset = target
        return target

    def piece(self, most: int = PIECE) -> bytes:
        """The next bytes, which are empty only at the end."""
        if self._offset >= self._info.size:
            return b""
        piece: bytes = call(_host.blobs.read, self._key, self._info.etag, self._offset, min(most, PIECE))
        self._offset += len(piece)
        return piece

    def readinto(self, buffer: Any) -> int:
        piece = self.piece(len(buffer))
        buffer[: len(piece)] = piece
        return len(piece)

    def readall(self) -> bytes:
        return b"".join(iter(self.piece, b""))


class Blob:
    """A file by its key. Of concurrent uploads to one key the later one wins."""

    def __init__(self, key: str) -> None:
        self.key = text(key, "a key")

    def __repr__(self) -> str:
        return f"Blob({self.key!r})"

    def put(self, source: Data | Readable | Iterable[Data], content_type: str | None = None) -> BlobInfo:
        """Stores the source piece by piece, and then replaces the file as a write of the open turn: `put(request.chunks())`.

        If the source or a call fails, the upload is discarded and the old file stays. The default type is `application/octet-stream`.
        """
        chunks = _chunks(source)
        with self._upload(content_type) as upload:
            for chunk in chunks:
                _append(upload, chunk)
            return _info(call(_host.blobs.finish, upload))

    async def put_async(self, source: AsyncIterable[Data], content_type: str | None = None) -> BlobInfo:
        """As `put`, for an asynchronous source such as Starlette's `request.stream()`."""
        with self._upload(content_type) as upload:
            async for chunk in source:
                _append(upload, chunk)
            return _info(call(_host.blobs.finish, upload))

    def response(
        self, *, inline: bool = False, filename: str | None = None, headers: Mapping[str, str | list[str]] | None = None
    ) -> GatewayResponse:
        """The response with which the host sends the file, or 404 if there is none. A Flask or Starlette view can return it too.

        The host handles `Range`, `If-None-Match` and HEAD. The file is an attachment unless `inline` is true. The response has no body
        in the module; a framework's own response with the same `status` and `headers` has the same effect.
        """
        options = _host.blobs.ServeOptions(inline=bool(inline), filename=None if filename is None else text(filename, "a file name"))
        token = call(_host.blobs.serve, self.key, options)
        if token is None:
            return GatewayResponse("not found\n", 404)
        return GatewayResponse(headers={**(headers or {}), "numax-blob": token})

    def open(self) -> io.BufferedReader:
        """A binary file object that can seek. Raises `FileNotFoundError` if there is no file.

        Reading raises `Unavailable` once the file has been replaced or removed.
        """
        return io.BufferedReader(self._reader(), PIECE)

    def chunks(self) -> Iterator[bytes]:
        """The file piece by piece, with the errors of `open`."""
        return iter(self._reader().piece, b"")

    def info(self) -> BlobInfo | None:
        """Describes the file; None if there is none."""
        metadata = call(_host.blobs.stat, self.key)
        return None if metadata is None else _info(metadata)

    def remove(self) -> None:
        """Removes the file; nothing happens if there is none."""
        call(_host.blobs.remove, self.key)

    def _reader(self) -> _Reader:
        info = self.info()
        if info is None:
            raise FileNotFoundError(errno.ENOENT, "no file has this key", self.key)
        return _Reader(self.key, info)

    @contextmanager
    def _upload(self, content_type: str | None) -> Iterator[int]:
        upload = call(_host.blobs.begin, self.key, text("" if content_type is None else content_type, "the type of a file"))
        try:
            yield upload
        except BaseException:
            _host.blobs.abort(upload)
            raise


class Blobs:
    """All files whose keys begin with a prefix. Iterating gives the keys."""

    def __init__(self, prefix: str = "") -> None:
        self.prefix = text(prefix, "a prefix")

    def keys(self, **within: Any) -> Iterator[str]:
        """The keys within a range."""
        return _pages(_host.blobs.keys, within | {"prefix": self.prefix + within.get("prefix", "")})

    def __iter__(self) -> Iterator[str]:
        return self.keys()
