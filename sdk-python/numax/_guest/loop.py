"""An asyncio event loop on `wasi:io/poll`. There are no threads, so work for a thread pool runs in place."""

from __future__ import annotations

import asyncio
import contextvars
import time
from collections.abc import Callable
from typing import Any, NoReturn

from wit_world.imports import monotonic_clock, poll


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

    def __init__(self) -> None:
        super().__init__()
        self._selector = _Selector()

    def _run_once(self) -> None:
        if self._scheduled:
            super()._run_once()  # type: ignore[misc]
            return
        # The same without timers. It does not read the clock, which needs a grant.
        self._process_events(self._selector.select(0 if self._ready or vars(self)["_stopping"] else None))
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

    def run_in_executor(self, executor: Any, func: Callable[..., Any], *args: Any) -> asyncio.Future[Any]:  # type: ignore[override]
        future = self.create_future()
        try:
            future.set_result(_outside_loop(func, *args))
        except Exception as error:
            future.set_exception(error)
        return future

    async def create_connection(self, *_args: Any, **_options: Any) -> NoReturn:
        raise NotImplementedError("asyncio has no sockets in numax. Use httpx.AsyncClient for HTTP, or a blocking socket")

    sock_connect = create_connection


def _outside_loop(function: Callable[..., Any], *args: Any) -> Any:
    """Calls a function as if in a worker thread, where no loop is running."""
    loop, task = asyncio.get_running_loop(), asyncio.current_task()
    if task:
        asyncio._leave_task(loop, task)
    asyncio._set_running_loop(None)
    try:
        return function(*args)
    finally:
        asyncio._set_running_loop(loop)
        if task:
            asyncio._enter_task(loop, task)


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


def adapt_anyio(to_thread: Any) -> None:
    async def run_sync(func: Callable[..., Any], *args: Any, **_options: Any) -> Any:
        await asyncio.sleep(0)
        return _outside_loop(contextvars.copy_context().run, func, *args)

    to_thread.run_sync = run_sync
