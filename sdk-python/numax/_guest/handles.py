"""A cheaper `weakref.finalize` for the host's resources. The bindings make one for each handle, a dozen for each request."""

from __future__ import annotations

from collections.abc import Callable


class Finalizer:
    """Drops a handle with its owner, which holds the only reference to this object."""

    __slots__ = ("_drop", "_args")

    def __init__(self, _owner: object, drop: Callable[..., None], *args: int) -> None:
        self._drop, self._args = drop, args

    def detach(self) -> tuple[None, Callable[..., None], tuple[int, ...], None] | None:
        args, self._args = self._args, ()
        return (None, self._drop, args, None) if args else None

    def __del__(self) -> None:
        if self._args:
            self._drop(*self._args)
