"""Apps of Flask, Django and others that speak WSGI (PEP 3333)."""

from __future__ import annotations

import io
import sys
from collections.abc import Callable
from typing import Any
from urllib.parse import unquote

from numax.http import Request, Response


def wsgi(app: Callable[..., Any]) -> Callable[[Request], Response]:
    """A WSGI app as a handler: `http = numax.wsgi(app)`. Request and answer are held whole."""

    def http(request: Request) -> Response:
        answer, parts = Response(), []

        def start_response(status: str, headers: list[tuple[str, str]], exc_info: Any = None) -> Callable[[bytes], None]:
            answer.status = int(status.split()[0])
            answer.headers = {name.lower(): [value for key, value in headers if key.lower() == name.lower()] for name, _ in headers}
            return parts.append

        body = app(_environ(request), start_response)
        try:
            parts.extend(body)
        finally:
            getattr(body, "close", lambda: None)()
        answer.body = b"".join(parts)
        return answer

    return http


def _environ(request: Request) -> dict[str, Any]:
    headers: dict[str, str] = {}
    for name, value in request.headers:
        # `x_user` would pass for `x-user`, which a proxy in front may vouch for.
        if "_" not in name:
            key = "HTTP_" + name.upper().replace("-", "_")
            headers[key] = headers[key] + ("; " if key == "HTTP_COOKIE" else ", ") + value if key in headers else value
    headers.pop("HTTP_CONTENT_LENGTH", None)
    name, _, port = request.host.rpartition(":")
    if not port.isdigit():
        name, port = request.host, "443" if request.scheme == "https" else "80"
    return {
        "CONTENT_TYPE": headers.pop("HTTP_CONTENT_TYPE", ""), "CONTENT_LENGTH": str(len(request.body)),
        **headers, "HTTP_HOST": request.host, "SERVER_NAME": name, "SERVER_PORT": port, "SERVER_PROTOCOL": "HTTP/1.1",
        "REQUEST_METHOD": request.method, "SCRIPT_NAME": "", "PATH_INFO": unquote(request.path, "latin-1"),
        "QUERY_STRING": request.query_string, "wsgi.url_scheme": request.scheme, "wsgi.input": io.BytesIO(request.body),
        "wsgi.version": (1, 0), "wsgi.errors": sys.stderr, "wsgi.multithread": False, "wsgi.multiprocess": True, "wsgi.run_once": False,
    }
