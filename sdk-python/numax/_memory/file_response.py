"""Adds a file to a response, as the host does for the header `numax-blob`."""

from __future__ import annotations

import re
import sys
from urllib.parse import quote

from numax._memory.blobs import File, ServeOptions
from numax.http import Request, Response


def _disposition(options: ServeOptions) -> str:
    kind, name = "inline" if options.inline else "attachment", options.filename
    if not name:
        return kind
    name = re.sub(r"[\x00-\x1f\x7f-\x9f\u200e\u200f\u202a-\u202e\u2066-\u2069/\\]", "_", name)
    plain, encoded = re.sub('[^ -~]|["%;]', "_", name), quote(name, safe="").replace("~", "%7E")
    return f"{kind}; filename=\"{plain}\"; filename*=UTF-8''{encoded}"


def _requested_range(request: Request, etag: str, size: int) -> tuple[int, int] | None:
    """The start and the end of the one range that a request asks for. None means the whole file."""
    found = re.fullmatch("bytes=([0-9]*)-([0-9]*)", request.header("range") or "")
    first, last = found.groups() if found else ("", "")
    if not (first or last) or request.header("if-range", etag) != etag:
        return None
    if not first:
        return max(size - int(last), 0), size
    if last and int(last) < int(first):
        return None
    return int(first), min(int(last) + 1, size) if last else size


def with_file(response: Response, request: Request, files: dict[str, tuple[File, ServeOptions]]) -> Response:
    """The response that the client gets. `files` are by their tokens."""
    tokens = response.header_values("numax-blob")
    if not tokens:
        return response
    headers = {name.lower(): value for name, value in response.headers.items() if name.lower() != "numax-blob"}
    if response.status != 200:
        response.headers = headers
        return response
    if tokens[0] not in files:
        print("the header numax-blob does not hold a token of this request", file=sys.stderr)
        return Response("internal error\n", 500)
    file, options = files[tokens[0]]
    etag = f'"{file.etag}"'
    if request.method not in ("GET", "HEAD"):
        request = Request(request.method, request.path)  # The conditions of other methods are about what they change.
    for name in ("content-encoding", "content-length", "content-range", "content-type", "last-modified"):
        headers.pop(name, None)
    headers |= {"etag": etag, "accept-ranges": "bytes", "x-content-type-options": "nosniff", "content-disposition": _disposition(options)}
    headers.setdefault("cache-control", "private, no-cache")
    if options.inline and not re.fullmatch(r"\s*application/pdf\s*(;[^,]*)?", file.content_type, re.IGNORECASE):
        headers.setdefault("content-security-policy", "sandbox")
    cached = [tag.strip().removeprefix("W/") for line in request.header_values("if-none-match") for tag in line.split(",")]
    if etag in cached or "*" in cached:
        return Response(b"", 304, headers)
    part = None if request.method == "HEAD" else _requested_range(request, etag, file.size)
    start, end = part or (0, file.size)
    if part:
        headers["content-range"] = f"bytes {start}-{end - 1}/{file.size}" if start < end else f"bytes */{file.size}"
    if part and start >= end:
        for name in ("expires", "cdn-cache-control"):
            headers.pop(name, None)
        return Response(b"", 416, headers | {"cache-control": "no-store"})
    headers |= {"content-type": file.content_type, "content-length": str(end - start)}
    return Response(b"" if request.method == "HEAD" else file.content[start:end], 206 if part else 200, headers)
