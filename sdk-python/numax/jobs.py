"""Queues of durable jobs. A job is stored with the other writes of its turn, and runs at least once."""

from __future__ import annotations

import json
import math
import traceback
from collections.abc import Callable
from typing import Any, Literal, NamedTuple

from numax import _host, events
from numax._values import Duration, Json, text
from numax.errors import Invalid, call

_MAX_DELAY = 366 * 86_400
"""In seconds."""


class Outcome(NamedTuple):
    """How an attempt ended: a case of `outcome` in wit/jobs.wit."""

    kind: Literal["done", "later", "retry", "fail"]
    delay_ms: int = 0
    reason: str = ""


def _milliseconds(delay: Duration) -> int:
    """A delay is often the difference of two times, so a negative one means now."""
    seconds = delay.total_seconds() if hasattr(delay, "total_seconds") else delay
    if not isinstance(seconds, (int, float)) or isinstance(seconds, bool):
        raise TypeError(f"a delay must be seconds or a timedelta, not {type(delay).__name__}")
    if seconds > _MAX_DELAY or math.isnan(seconds):
        raise Invalid(f"the delay is {seconds} s; it can be at most 366 days")
    return round(max(seconds, 0) * 1000)


def _unicode(reason: object) -> str:
    """Half of a surrogate pair would end the instance."""
    return str(reason).encode(errors="backslashreplace").decode()


class Job:
    """One attempt of a job."""

    def __init__(self, queue: str, id: str, attempt: int) -> None:
        self.queue = queue
        self.id = id
        """The same in every attempt, so it can serve as an idempotency key. Jobs with the same key have the same id."""
        self.attempt = attempt
        """1 for the first attempt."""
        self._outcome = Outcome("done")

    def fail(self, reason: str) -> None:
        """Gives the job up when the handler returns: `return job.fail("bad address")`. The open turn is rolled back."""
        self._outcome = Outcome("fail", reason=_unicode(reason))

    def later(self, delay: Duration) -> None:
        """Runs the job again so many seconds after the handler returns. The open turn commits, and no attempt is used."""
        if self._outcome.kind != "fail":
            self._outcome = Outcome("later", delay_ms=_milliseconds(delay))


class Queue:
    """What `queue` returns."""

    def __init__(self, name: str) -> None:
        self.name = name

    def enqueue(self, payload: object = None, *, delay: Duration = 0, key: str | None = None) -> str | None:
        """Adds a job in the open turn, and returns its id. The payload becomes JSON of at most 64 KiB.

        `delay` is seconds or a `timedelta`, at most 366 days; a negative one means now. Returns None, and adds nothing, if a job with
        this `key` is stored or has finished within the queue's `remember`. Turns on two nodes can each get the id, though one job is kept.
        Use `turn.lock` or `turn.once` for a decision.
        """
        checked_key = None if key is None else text(key, "the key of a job")
        id: str | None = call(_host.jobs.enqueue, self.name, bytes(Json(payload)), _milliseconds(delay), checked_key)
        return id

    def cancel(self, *, key: str | None = None, id: str | None = None) -> bool:
        """Removes a job in the open turn, and returns whether it was stored. Its key is free again. A running attempt continues."""
        if key is not None and id is None:
            return bool(call(_host.jobs.cancel_key, self.name, text(key, "the key of a job")))
        if id is not None and key is None:
            return bool(call(_host.jobs.cancel, self.name, text(id, "the id of a job")))
        raise TypeError("cancel needs either key=… or id=…")


_handlers: dict[str, Callable[[Any, Job], object]] = {}


def _check_handler(handler: Callable[..., object]) -> None:
    """These mistakes would otherwise show only when a job runs. Calling an async function or a generator would not run its body."""
    import inspect

    if inspect.iscoroutinefunction(handler) or inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
        raise TypeError("the handler of a queue must be a plain function; call asyncio.run() in it for async code")
    try:
        inspect.signature(handler).bind(None, None)
    except TypeError:
        raise TypeError("the handler of a queue must be a function with two parameters: def handler(payload, job)") from None


def queue(name: str, handler: Callable[[Any, Job], object]) -> Queue:
    """Registers `handler(payload, job)` for a queue that the policy declares as `[queues.NAME]`. Call it at the top level.

    When the handler returns, the job is finished together with the open turn. An exception rolls that turn back, and the job is
    retried. The payload of a schedule is the time of its occurrence, in milliseconds since 1970.
    """
    events._at_top_level("queue")
    if text(name, "the name of a queue") in _handlers:
        raise ValueError(f"the queue {name!r} already has a handler; call queue() once, and import its result")
    _check_handler(handler)
    _handlers[name] = handler
    return Queue(name)


def _call_handler(payload: bytes, job: Job) -> None:
    if job.queue not in _handlers:
        raise LookupError(f"the module has no handler for this queue; call queue({job.queue!r}, handler) at the top level")
    try:
        decoded = json.loads(payload)
    except ValueError as error:
        raise ValueError(f"cannot decode the job's payload: {error}") from None
    # A lambda or a decorator can hide an async function from `_check_handler`.
    if hasattr(_handlers[job.queue](decoded, job), "__await__"):
        raise TypeError("the handler returned a coroutine, which has not run; call asyncio.run() on it")


def run_attempt(name: str, id: str, payload: bytes, attempt: int) -> Outcome:
    """Every error is a retry, also a missing handler or an unreadable payload: another version may run the next attempt."""
    job = Job(name, id, attempt)
    try:
        _call_handler(payload, job)
    except (Exception, SystemExit) as error:
        traceback.print_exc()
        if job._outcome.kind != "fail":
            return Outcome("retry", reason=_unicode(f"{type(error).__name__}: {error}"))
    return job._outcome
