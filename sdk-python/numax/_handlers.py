"""The exports that the host calls, made of the functions that a module defines or registers. The engine uses these;
modules do not."""

from __future__ import annotations

import importlib
import os
import sys
import traceback
from collections.abc import Callable
from functools import cache, partial
from typing import Any

from numax import _frozen, _host, events, jobs

module: Any = None
"""The module whose functions are called; the engine sets it."""

postponed_entry = ""
"""The name of that module if each instance imports it, because its top level reads a variable or draws random bytes."""

job_types: Any = None
"""The bindings' types of `job-handler`; the engine sets them."""

after_call: list[Callable[[], None]] = []
"""Functions that log the errors which a call has left behind. The instance may end after any call, without a garbage collection."""

after_request: list[Callable[[], None]] = []
"""The functions that replace those of `after_call` after a request or a job, whose instance may be reused."""


@cache
def settle() -> None:
    """Replaces what an instance has inherited from the build: the seeds of `random`, the arguments and the environment.

    Then runs a postponed top level.
    """
    global module
    _frozen.reseed()
    sys.argv[:] = _host.environment.get_arguments()
    if os.environ:
        os.environ.clear()
    for name, value in _host.environment.get_environment():
        os.environ[name] = value
    if postponed_entry:
        try:
            module = importlib.import_module(postponed_entry)
        except (Exception, SystemExit) as error:
            raise RuntimeError(f"the module's top level failed with {error!r}") from error
    events.is_built = True


def http_handler() -> Callable[[Any], Any]:
    """The module's function `http`. If the top level fails, a function that raises its error, which becomes a 500 response."""
    try:
        settle()
    except RuntimeError as error:
        return partial(_fail, error)
    return module.http


def _fail(error: Exception, _request: object) -> None:
    raise error


def end_call() -> None:
    for report in after_call:
        report()


def end_request() -> None:
    for check in after_request:
        check()


def _tell(f: Callable[..., Any], *args: Any) -> None:
    """An exception is the error of a result; the host takes back what the turn wrote."""
    try:
        settle()
        f(*args)
    except Exception as error:
        traceback.print_exc()
        # Half of a surrogate pair would end the instance at the border, and hide why.
        said = f"{type(error).__name__}: {error}".encode(errors="backslashreplace").decode()
        raise _host.Err(said) from None
    finally:
        end_call()


class Run:
    """`wasi:cli/run` of `run`: an exception is the exit code 1."""

    def run(self) -> None:
        """Runs the command."""
        try:
            settle()
            module.run()
        except Exception:
            traceback.print_exc()
            raise _host.Err(None) from None
        finally:
            end_call()


class Lifecycle:
    """`lifecycle` of `init`, `shutdown` and what was registered."""

    def init(self) -> None:
        """An exception keeps the module from running."""
        _tell(events.ask)
        _tell(getattr(module, "init", lambda: None))

    def shutdown(self) -> None:
        """Called last."""
        _tell(getattr(module, "shutdown", lambda: None))


class TickHandler:
    """`tick-handler` of what `every` and `cron` registered."""

    def on_tick(self, name: str, _now_ms: int) -> None:
        """A timer is due."""
        _tell(events.tick, name)


class ChangeHandler:
    """`change-handler` of what `watch` registered."""

    def on_change(self, changes: list[Any]) -> None:
        """Watched values have changed."""
        _tell(events.change, changes)


class MessageHandler:
    """`message-handler` of what `subscribe` registered."""

    def on_message(self, message: Any) -> None:
        """A message has come."""
        _tell(events.message, message)


class PeerHandler:
    """`peer-handler` of what `on_peer` registered."""

    def on_peer(self, peer: Any) -> None:
        """A member has come or gone."""
        _tell(events.peer, peer)


class JobHandler:
    """`job-handler` of what `queue` registered."""

    def on_job(self, job: Any) -> Any:
        """Runs one attempt."""
        try:
            settle()
            kind, delay_ms, reason = jobs.run_attempt(job.queue, job.id, job.payload, job.attempt)
        except RuntimeError as error:
            traceback.print_exc()
            kind, delay_ms, reason = jobs.Outcome("retry", reason=str(error))
        finally:
            end_request()
        case = getattr(job_types, f"Outcome_{kind.title()}")
        return case() if kind == "done" else case(delay_ms if kind == "later" else reason)
