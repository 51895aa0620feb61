"""The guest's `pwd` module, with one user. `os.path.expanduser`, `getpass.getuser` and others ask it when no variable is set."""

from __future__ import annotations

from typing import NamedTuple

from numax._guest.machine import USER, USER_ID
from numax._guest.tree import HOME


class struct_passwd(NamedTuple):
    pw_name: str
    pw_passwd: str
    pw_uid: int
    pw_gid: int
    pw_gecos: str
    pw_dir: str
    pw_shell: str


_ENTRY = struct_passwd(USER, "x", USER_ID, 0, "", HOME, "")


def getpwuid(uid: int, /) -> struct_passwd:
    if uid != USER_ID:
        raise KeyError(f"no user has the id {uid}")
    return _ENTRY


def getpwnam(name: str, /) -> struct_passwd:
    if name != USER:
        raise KeyError(f"no user has the name {name!r}")
    return _ENTRY


def getpwall() -> list[struct_passwd]:
    return [_ENTRY]
