"""Tells the tasks and timers of an ASGI app's lifespan, which belong to the instance, from those of a request."""

from contextvars import ContextVar

in_lifespan = ContextVar("in_lifespan", default=False)
