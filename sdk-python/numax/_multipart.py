"""The text fields of a `multipart/form-data` body (RFC 7578)."""

from __future__ import annotations

import re

from numax.errors import HttpError

_PARAMETER = re.compile(r';\s*([\w*-]+)=(?:"((?:\\.|[^"\\])*)"|([^;\s]*))')


def _parameters(header: str) -> dict[str, str]:
    return {name.lower(): quoted.replace('\\"', '"').replace("%22", '"') or plain for name, quoted, plain in _PARAMETER.findall(header)}


def text_fields(content_type: str, body: bytes) -> dict[str, str]:
    boundary = _parameters(content_type).get("boundary", "")
    _, *parts = (b"\r\n" + body).split(f"\r\n--{boundary}".encode())
    if not boundary or not parts or not parts.pop().startswith(b"--"):
        raise HttpError(400, "the multipart body has no closing boundary")
    fields = {}
    for part in parts:
        head, _, content = part.partition(b"\r\n\r\n")
        for line in head.decode(errors="replace").split("\r\n"):
            found = _parameters(line) if line.lower().startswith("content-disposition:") else {}
            if "name" in found and "filename" not in found and "filename*" not in found:
                fields[found["name"]] = content.decode(errors="replace")
    return fields
