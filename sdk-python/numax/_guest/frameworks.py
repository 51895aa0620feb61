"""Makes web frameworks roll the turn back when the app raises an exception, and tells SQLAlchemy of the dialect.

A framework turns an exception such as `abort(409)` into an ordinary response, which would commit. The rollback comes before the
app's own error handler, whose writes therefore stay.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import wraps
from typing import Any

from numax import _host


def _roll_back(status: object) -> None:
    """A raised redirect is not a failure. `status` is that of the exception, if the framework knows one."""
    if isinstance(status, int) and 200 <= status < 400:
        return
    # The top level can call its app during the build, where the host refuses every call.
    with suppress(RuntimeError):
        _host.turn.rollback()


def adapt_flask(module: Any) -> None:
    """Wraps the methods that call the app. Extensions replace those that handle its errors."""

    def status_of(error: Any) -> object:
        if not isinstance(error, module.HTTPException):
            return None
        return getattr(error.response, "status_code", error.code)

    def guarded(method: Callable[..., object]) -> Callable[..., object]:
        @wraps(method)
        def call(*args: object, **options: object) -> object:
            try:
                return method(*args, **options)
            except Exception as error:
                _roll_back(status_of(error))
                raise

        return call

    for name in ("preprocess_request", "dispatch_request", "process_response"):
        setattr(module.Flask, name, guarded(getattr(module.Flask, name)))


def adapt_starlette(module: Any) -> None:
    """FastAPI uses the same function."""
    handle_exceptions = module.wrap_app_handling_exceptions

    def wrap(app: Callable[..., Awaitable[None]], connection: object) -> object:
        async def guarded(*args: object) -> None:
            try:
                await app(*args)
            except Exception as error:
                _roll_back(error.status_code if isinstance(error, module.HTTPException) else None)
                raise

        return handle_exceptions(guarded, connection)

    module.wrap_app_handling_exceptions = wrap


def _roll_back_before(owner: object, name: str) -> None:
    """Wraps a function that a framework calls only with an exception of the app."""
    handler = getattr(owner, name)

    @wraps(handler)
    def call(*args: object, **options: object) -> object:
        _roll_back(None)
        return handler(*args, **options)

    setattr(owner, name, call)


def adapt_django_views(module: Any) -> None:
    _roll_back_before(module.BaseHandler, "process_exception_by_middleware")


def adapt_django_middleware(module: Any) -> None:
    _roll_back_before(module, "response_for_exception")


def adapt_rest_framework(module: Any) -> None:
    _roll_back_before(module.APIView, "handle_exception")


def adapt_sqlalchemy(module: Any) -> None:
    """Outside a component, an entry point does this."""
    module.registry.register("sqlite.numax", "numax.sqlalchemy", "Dialect")
