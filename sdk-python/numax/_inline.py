"""A guest has no threads, so the work that asyncio and anyio give to a thread pool runs in place. Test nodes do the same."""

from __future__ import annotations

import asyncio
import contextvars
from collections.abc import Callable
from typing import Any


def run_in_executor(loop: asyncio.AbstractEventLoop, executor: Any, func: Callable[..., Any], *args: Any) -> asyncio.Future[Any]:
    future = loop.create_future()
    try:
        future.set_result(_outside_loop(func, *args))
    except Exception as error:
        future.set_exception(error)
    return future


async def run_sync(func: Callable[..., Any], *args: Any, **_options: Any) -> Any:
    """Replaces `anyio.to_thread.run_sync`."""
    await asyncio.sleep(0)
    return _outside_loop(contextvars.copy_context().run, func, *args)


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
