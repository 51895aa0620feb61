"""What the host offers, by its interfaces: in tests a node in memory. In a component the real ones take its place."""

from numax._memory import (
    Err, changes, cluster, common, counters, docs, environment, info, lists, live, local, maps, messaging, pn_counters, registers, sets,
    timers, turn,
)

__all__ = [
    "Err", "changes", "cluster", "common", "counters", "docs", "environment", "info", "lists", "live", "local", "maps", "messaging",
    "pn_counters", "registers", "sets", "timers", "turn",
]
