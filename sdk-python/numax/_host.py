"""What the host offers, by its interfaces: in tests a node in memory. In a component the real ones take its place."""

from numax._memory import (
    Err, changes, cluster, common, counters, docs, environment, info, lists, live, local, maps, messaging, passwords, pn_counters,
    registers, send, sets, timers, turn,
)

__all__ = [
    "Err", "changes", "cluster", "common", "counters", "docs", "environment", "info", "lists", "live", "local", "maps", "messaging",
    "passwords", "pn_counters", "registers", "send", "sets", "timers", "turn",
]
