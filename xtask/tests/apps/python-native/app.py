"""Current FastAPI needs native code. The build must say so, and must not fall back to an old Pydantic."""

import numax
from fastapi import FastAPI

http = numax.asgi(FastAPI())
