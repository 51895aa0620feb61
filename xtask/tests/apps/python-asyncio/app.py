"""An ASGI app in a reused instance. Its requests leave tasks and timers behind, and its lifespan has one of each."""

import asyncio

import numax

events = []


async def later():
    await asyncio.sleep(0.02)
    events.append("fired")


async def lifespan(receive, send):
    await receive()
    sleeper = asyncio.create_task(asyncio.sleep(3600))
    await send({"type": "lifespan.startup.complete"})
    await sleeper


async def app(scope, receive, send):
    if scope["type"] == "lifespan":
        return await lifespan(receive, send)
    name = scope["path"][1:]
    if name == "left":
        await asyncio.sleep(0.06)
    else:
        events[:] = [name]
    if name == "task":
        scope["state"]["task"] = asyncio.create_task(later())
    if name == "timer":
        asyncio.get_running_loop().call_later(0.02, events.append, "fired")
    if name == "awaited":
        await asyncio.wait_for(asyncio.create_task(asyncio.sleep(0.001)), 3600)
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": (" ".join(events) or "nothing").encode()})


http = numax.asgi(app)
