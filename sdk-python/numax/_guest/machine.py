"""Fixed answers about the machine and its user, which WASI does not have. Libraries ask in passing, and do not expect an error.

No answer reveals anything about the node.
"""

from __future__ import annotations

import os
import posixpath
from typing import Any

from numax._guest.tree import HOME

HOST, ADDRESS, USER = "localhost", "127.0.0.1", "numax"

_expanduser = posixpath.expanduser


def expanduser(path: Any) -> Any:
    """`~` is the variable HOME if that is set, and otherwise a folder in the instance's memory."""
    expanded = _expanduser(path)
    first, slash, rest = os.fsdecode(expanded).partition("/")
    if first not in ("~", f"~{USER}"):
        return expanded
    return os.fsencode(HOME + slash + rest) if isinstance(expanded, bytes) else HOME + slash + rest


def install() -> None:
    """Adapts the modules that every interpreter has imported."""
    system = os.uname()
    uname = os.uname_result((system.sysname, HOST, *system[2:]))
    vars(posixpath).update(expanduser=expanduser)
    # The owner of every file is 0 too.
    vars(os).update(uname=lambda: uname, getlogin=lambda: USER, getuid=lambda: 0)


def adapt_getpass(getpass: Any) -> None:
    from_variables = getpass.getuser

    def getuser() -> str:
        try:
            return str(from_variables())
        except OSError:
            return USER

    getpass.getuser = getuser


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
