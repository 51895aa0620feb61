"""The `[capabilities]` of a policy, which a test node enforces inside handlers. wit/table.md lists what each call needs."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any
from urllib.parse import urlsplit

from numax._limits import refuse

WRITES = "add apply_update begin claim clear decrement increment insert move release remove set set_default".split()
ALSO_READS = (("docs", "set"), ("expiring", "increment"))
OLD_NAMES = {
    "local": ["db"], "counters": ["crdt.gcounter"], "pn-counters": ["crdt.pncounter"], "registers": ["crdt.lww_register", "crdt.lww"],
    "maps": ["crdt.lww_map"], "sets": ["crdt.orset"], "lists": ["crdt.rga"], "docs": ["crdt.text"], "cluster": ["net.peers"],
}

LOOPBACK = ("localhost", "127.0.0.1", "::1")
"""A test's own server runs on these hosts, so they need no grant."""


def _matches(pattern: str, key: str) -> bool:
    return key.startswith(pattern[:-1]) if pattern.endswith("*") else key == pattern


def _overlaps(pattern: str, keys: str) -> bool:
    return _matches(pattern, keys) or _matches(keys, pattern)


def _has_topics(pattern: str, topics: str) -> bool:
    ours, theirs = pattern.split("."), topics.split(".")
    fits = len(theirs) >= len(ours) if ours[-1] == ">" else len(theirs) == len(ours)
    return fits and all(own in (">", other) or (own == "*" and other != ">") for own, other in zip(ours, theirs, strict=False))


def _has_origin(granted: str, scheme: str, host: str, port: int) -> bool:
    own_scheme, _, own = granted.lower().partition("://")
    own = own.removesuffix(f":{port}") if port == (443 if scheme == "https" else 80) or own.endswith(f":{port}") else ""
    is_range = "/" in own and (":" in host or host.replace(".", "").isdigit())
    return own_scheme == scheme and (own.strip("[]") in ("*", host) or is_range or (own.startswith("*.") and host.endswith(own[1:])))


class Grants:
    """The methods `need_…` raise the host's error for a missing grant, which names the policy line to add."""

    def __init__(self, capabilities: Mapping[str, Any]) -> None:
        self._capabilities = capabilities

    def _get(self, name: str) -> Any:
        for path in (name, *OLD_NAMES.get(name, ())):
            value: Any = self._capabilities
            for part in path.split("."):
                value = value.get(part, {})
            if value:
                return value
        return []

    def _patterns(self, family: str, mode: str) -> list[str]:
        value = self._get(family)
        return list(value.get(mode, []) if isinstance(value, dict) else value)

    def can_read(self, family: str, key: str) -> bool:
        """Also tells whether the family "env" has a variable."""
        return any(_matches(pattern, key) for pattern in self._patterns(family, "read"))

    def need_flag(self, name: str) -> None:
        if not self._get(name):
            refuse(f"{name} = true", "Denied")

    def need_keys(self, family: str, mode: str, keys: str, is_pattern: bool = False) -> None:
        """A pattern needs the read grant for some of its keys."""
        if not any((_overlaps if is_pattern else _matches)(pattern, keys) for pattern in self._patterns(family, mode)):
            refuse(f"{family} = {{ {mode} = [{json.dumps(keys, ensure_ascii=False)}] }}", "Denied")

    def need_topics(self, mode: str, topics: str) -> None:
        if not any(_has_topics(pattern, topics) for pattern in self._patterns("messaging", mode)):
            refuse(f"messaging.{mode} = [{json.dumps(topics, ensure_ascii=False)}]", "Denied")

    def need_origin(self, url: str) -> None:
        parts = urlsplit(url)
        host, port = parts.hostname or "", parts.port or (443 if parts.scheme == "https" else 80)
        if host not in LOOPBACK and not any(_has_origin(own, parts.scheme, host, port) for own in self._get("network.outbound")):
            refuse(f'network.outbound = ["{parts.scheme}://{parts.netloc}"]', "Denied")

    def need_call(self, interface: str, function: str, args: tuple[Any, ...]) -> None:
        if interface in ("timers", "cluster"):
            self.need_flag("time" if interface == "timers" else "cluster")
        elif interface == "messaging" or function == "listen":
            self.need_topics("publish" if function == "publish" else "subscribe", args[0])
        elif function == "edit":
            for mode in ("read", "write") if args[1] else ("read",):
                self.need_keys("docs", mode, args[0])
        elif interface in ("changes", "live"):
            self.need_keys(args[0], "read", args[1], is_pattern=True)
        elif hasattr(args[0], "prefix"):
            self.need_keys(interface, "write" if function == "clear" else "read", f"{args[0].prefix}*", is_pattern=function != "clear")
        elif not isinstance(args[0], int):  # An upload was checked when it began.
            for key in [args[0]] if isinstance(args[0], str) else args[0]:
                if function in WRITES:
                    self.need_keys(interface, "write", key)
                if function not in WRITES or (interface, function) in ALSO_READS:
                    self.need_keys(interface, "read", key)
