"""A Starlette app, served below /asgi."""

import asyncio
import os
from contextlib import asynccontextmanager

import httpx
from numax import Counter, HttpError, fetch
from starlette.applications import Starlette
from starlette.background import BackgroundTask
from starlette.exceptions import HTTPException
from starlette.middleware import Middleware
from starlette.middleware.base import BaseHTTPMiddleware
from starlette.responses import JSONResponse, PlainTextResponse, StreamingResponse
from starlette.routing import Mount, Route
from starlette.staticfiles import StaticFiles
from starlette.templating import Jinja2Templates

templates = Jinja2Templates(directory="templates")
orders = Counter("cases:orders")
steps = Counter("cases:steps")
kept = []  # asyncio logs the error of a task only when nothing refers to the task.


@asynccontextmanager
async def lifespan(app):
    async with httpx.AsyncClient(base_url=os.environ["UPSTREAM"], timeout=60) as client:
        yield {"client": client}


async def stamp(request, call_next):
    response = await call_next(request)
    response.headers.append("x-tea", "green")
    response.headers.append("x-tea", "black")
    return response


async def echo(request):
    return JSONResponse([request.path_params["name"], request.url.hostname, dict(request.query_params), await request.json()])


async def upload(request):
    async with request.form() as form:
        return JSONResponse(len(await form["f"].read()))


async def drip(request):
    async def chunks():
        yield "one"
        await asyncio.sleep(0.01)
        yield (await request.state.client.get("/held")).text

    return StreamingResponse(chunks())


def page(request):
    return templates.TemplateResponse(request, "page.html", {"name": asyncio.run(asyncio.sleep(0, "<tea>"))})


def order(request):
    orders.increment()
    if "status" in request.query_params:
        raise HTTPException(int(request.query_params["status"]))
    raise HttpError(409, "sold out") if "polite" in request.query_params else ValueError("no more tea")


async def client(request):
    return PlainTextResponse(f"{request.client.host} {request.path_params['name']} {request.query_params['q']}")


async def audit():
    raise ValueError("audit failed")


async def forget(request):
    kept.append(asyncio.gather(audit()) if "gather" in request.query_params else asyncio.create_task(audit()))
    return PlainTextResponse("ok")


def wait_and_fail():
    """Work after a response. It waits for the client's next request, and its last write is rolled back."""
    fetch(f"{os.environ['UPSTREAM']}/held")
    steps.increment(100)
    raise ValueError("too late")


def step(request):
    steps.increment()
    return PlainTextResponse("ok", background=BackgroundTask(wait_and_fail))


routes = [
    Route("/step", step, methods=["GET", "POST"]),
    Route("/client/{name}", client),
    Route("/forget", forget),
    Route("/failing-later", lambda request: PlainTextResponse("ok", background=BackgroundTask(audit))),
    Route("/echo/{name}", echo, methods=["POST"]),
    Route("/upload", upload, methods=["POST"]),
    Route("/drip", drip),
    Route("/page", page),
    Route("/order", order),
    Route("/orders", lambda request: JSONResponse(orders.get())),
    Route("/later", lambda request: PlainTextResponse("ok", background=BackgroundTask(fetch, f"{os.environ['UPSTREAM']}/release"))),
    Mount("/static", StaticFiles(directory="static")),
]
app = Starlette(routes=[Mount("/asgi", routes=routes)], middleware=[Middleware(BaseHTTPMiddleware, dispatch=stamp)], lifespan=lifespan)
