"""An asyncio event loop on `wasi:io/poll`. There are no threads, so work for a thread pool runs in place."""

from __future__ import annotations

import asyncio
import sys
import time
import traceback
import weakref
from typing import Any, NoReturn, TypeVar

from wit_world.imports import http_types, monotonic_clock, poll

from numax import _handlers, _inline
from numax._lifespan import in_lifespan

F = TypeVar("F", bound=asyncio.Future[Any])

_futures: set[weakref.ref[asyncio.Future[Any]]] = set()
"""The tasks and futures that may still fail. A `WeakSet` would run Python code for each of them."""

_loops: weakref.WeakSet[EventLoop] = weakref.WeakSet()

_unfinished_bodies: list[object] = []


def _tracked(future: F) -> F:
    _futures.add(weakref.ref(future, _futures.discard))
    return future


class _Selector:
    def __init__(self) -> None:
        self.waiting: dict[asyncio.Future[None], Any] = {}

    def select(self, timeout: float | None) -> list[asyncio.Future[None]]:
        # A pollable is gone if another task has closed its response.
        done = [future for future, pollable in self.waiting.items() if pollable.handle is None or pollable.ready()]
        if done or timeout == 0:
            return done  # Without `poll`, which would end the turn.
        pollables = list(self.waiting.values())
        if timeout is None:
            if not pollables:
                raise RuntimeError("deadlock: all asyncio tasks are waiting, and no timer or request can wake them")
            poll.poll(pollables)
        elif pollables:
            with monotonic_clock.subscribe_duration(int(timeout * 1e9)) as timer:
                poll.poll([*pollables, timer])
        else:
            time.sleep(timeout)
        return self.select(0)


class EventLoop(asyncio.BaseEventLoop):
    _ready: Any
    _scheduled: Any
    _stopping: bool

    def __init__(self) -> None:
        super().__init__()
        self._selector = _Selector()
        _loops.add(self)

    def _run_once(self) -> None:
        if self._scheduled:
            super()._run_once()  # type: ignore[misc]
            return
        # The same without timers. It does not read the clock, which needs a grant.
        is_idle = not self._ready and not self._stopping
        if is_idle or self._selector.waiting:
            self._process_events(self._selector.select(None if is_idle else 0))
        for _ in range(len(self._ready)):
            handle = self._ready.popleft()
            if not handle.cancelled():
                handle._run()

    def _process_events(self, futures: list[asyncio.Future[None]]) -> None:
        for future in futures:
            if not future.done():
                future.set_result(None)

    def _write_to_self(self) -> None:
        """No other thread exists that could wake the loop."""

    def create_future(self) -> asyncio.Future[Any]:
        return _tracked(asyncio.Future(loop=self))

    def create_task(self, *args: Any, **options: Any) -> asyncio.Task[Any]:
        return _tracked(super().create_task(*args, **options))

    run_in_executor: Any = _inline.run_in_executor

    async def create_connection(self, *_args: Any, **_options: Any) -> NoReturn:
        raise NotImplementedError("asyncio has no sockets in numax. Use httpx.AsyncClient for HTTP, or a blocking socket")

    sock_connect = create_connection


def _log_failures() -> None:
    """Logs the errors that nobody has retrieved. asyncio does that only when it collects their futures."""
    for reference in list(_futures):
        future = reference()
        if future is not None and future.done():
            _futures.discard(reference)
            if future._log_traceback:
                print(f"{type(future).__name__} exception was never retrieved", file=sys.stderr)
                traceback.print_exception(future.exception())


def _has_pending_work() -> bool:
    """Whether a request has left a task or a timer that can still run."""
    tasks = [task for reference in list(_futures) if isinstance(task := reference(), asyncio.Task)]
    pending: list[Any] = [task for task in tasks if not task.done() and not task.get_loop().is_closed()]
    pending += [timer for loop in _loops for timer in loop._scheduled if not timer.cancelled()]
    return any(not work.get_context().get(in_lifespan) for work in pending)


def _prevent_reuse() -> None:
    """Ends pending work together with the instance. It would otherwise go on in the turn of another request."""
    if _has_pending_work():
        # A node never reuses an instance that has an unfinished body. No client receives this one.
        _unfinished_bodies.append(http_types.OutgoingResponse(http_types.Fields()).body())


async def ready(pollable: Any) -> None:
    """Waits for a pollable while other tasks run."""
    loop: Any = asyncio.get_running_loop()
    future = loop.create_future()
    loop._selector.waiting[future] = pollable
    try:
        await future
    finally:
        del loop._selector.waiting[future]


def adapt_asyncio(module: Any) -> None:
    module.EventLoop = module.unix_events._DefaultEventLoopPolicy._loop_factory = EventLoop
    gather = module.gather

    def tracked_gather(*awaitables: Any, **options: Any) -> Any:
        """The future of `gather` takes over the error of a task, and the loop does not create it."""
        return _tracked(gather(*awaitables, **options))

    module.gather = tracked_gather
    _handlers.after_call.append(_log_failures)
    _handlers.after_request += [_log_failures, _prevent_reuse]


def adapt_anyio(to_thread: Any) -> None:
    to_thread.run_sync = _inline.run_sync
