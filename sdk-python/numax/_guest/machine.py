"""Fixed answers about the machine and its user, which WASI does not have. Libraries ask in passing, and do not expect an error.

No answer reveals anything about the node.
"""

from __future__ import annotations

import os
from typing import Any

HOST = "localhost"
ADDRESS = "127.0.0.1"
USER = "numax"

USER_ID = 0
"""WASI names this as the owner of every file."""


def install() -> None:
    """Adapts `os`, which every interpreter has imported."""
    system = os.uname()
    uname = os.uname_result((system.sysname, HOST, *system[2:]))
    vars(os).update(uname=lambda: uname, getlogin=lambda: USER, getuid=lambda: USER_ID)


def adapt_socket(socket: Any) -> None:
    """The machine's own name needs no lookup, and so no grant. WASI has no reverse lookups."""

    def gethostbyname_ex(name: str) -> tuple[str, list[str], list[str]]:
        if name == HOST:
            return HOST, [], [ADDRESS]
        found = socket.getaddrinfo(name, None, socket.AF_INET, socket.SOCK_STREAM)
        return name, [], [address[0] for *_, address in found]

    def gethostbyaddr(address: str) -> tuple[str, list[str], list[str]]:
        if address not in (HOST, ADDRESS):
            raise socket.herror(1, "Unknown host")
        return gethostbyname_ex(HOST)

    socket.gethostname = lambda: HOST
    socket.gethostbyname = lambda name: gethostbyname_ex(name)[2][0]
    socket.gethostbyname_ex = gethostbyname_ex
    socket.gethostbyaddr = gethostbyaddr
