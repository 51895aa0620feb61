"""Runs an ASGI 3 app, such as one of Starlette. The event loop runs only while numax waits for the app's next message."""

from __future__ import annotations

import asyncio
import sys
import threading
import traceback
from collections.abc import Callable, Coroutine, Iterable, Iterator
from string import punctuation
from typing import Any, TypeAlias
from urllib.parse import quote, unquote

from numax import _host
from numax._lifespan import in_lifespan
from numax.errors import HttpError
from numax.http import Request, Response, by_name

Message: TypeAlias = dict[str, Any]
App: TypeAlias = Callable[..., Coroutine[Any, Any, None]]


class _Call:
    """One call of the app. It receives the messages of `inbox`, and is paused in each `send` until its next message is asked for."""

    def __init__(self, loop: asyncio.AbstractEventLoop, app: App, scope: Message, inbox: Iterable[Message]) -> None:
        self._loop, self._inbox = loop, iter(inbox)
        self.has_received = False
        self._outbox: list[Message] = []
        self._resumed, self._disconnected = asyncio.Event(), asyncio.Event()
        self._error: BaseException | None = None
        self.is_complete = False
        self._task = loop.create_task(self._run(app, scope))

    async def _run(self, app: App, scope: Message) -> None:
        in_lifespan.set(scope["type"] == "lifespan")
        try:
            await app(scope, self._receive, self._send)
        except (Exception, SystemExit) as error:
            self._error = error
        finally:
            self._loop.stop()

    async def _receive(self) -> Message:
        self.has_received = True
        if message := next(self._inbox, None):
            return message
        await self._disconnected.wait()
        return {"type": "http.disconnect"}

    async def _send(self, message: Message) -> None:
        self._outbox.append(message)
        self._loop.stop()
        if message["type"] != "http.response.start":
            self._resumed.clear()
            await self._resumed.wait()

    def next_message(self) -> Message | None:
        """None once the app has returned. Raises what the app raises."""
        while not self._outbox and not self._task.done():
            self._resumed.set()
            self._loop.run_forever()
        if self._outbox:
            return self._outbox.pop(0)
        error, self._error = self._error, None
        if error:
            raise error
        return None

    def expect(self, kind: str) -> Message:
        message = self.next_message()
        if message is None or message["type"] != kind:
            raise RuntimeError(f"the ASGI app {'sent ' + message['type'] if message else 'returned'} where {kind} was expected")
        return message

    def next_chunk(self) -> bytes:
        message = self.expect("http.response.body")
        self.is_complete = not message.get("more_body")
        return bytes(message.get("body", b""))

    def chunks(self, first: bytes) -> Iterator[bytes]:
        yield first
        while not self.is_complete:
            yield self.next_chunk()

    def finish(self) -> None:
        """Runs the app to its end, including its background tasks. Cancels it if the response is incomplete."""
        self._disconnected.set()
        if not self.is_complete:
            self._task.cancel()
        while self.next_message():
            pass

    def resume(self) -> None:
        """Lets the app return from `send` when the loop next runs."""
        self._resumed.set()

    def log_failure(self) -> None:
        """Logs it if the app has failed while nobody was waiting for its messages."""
        for message in self._outbox:
            if message["type"].endswith(".failed"):
                print(f"the ASGI app sent {message['type']}: {message.get('message', '')}", file=sys.stderr)
        self._outbox.clear()
        if self._error:
            traceback.print_exception(self._error)
            self._error = None


def _body_messages(start: bytes, rest: Iterator[bytes] | None) -> Iterator[Message]:
    yield {"type": "http.request", "body": start, "more_body": rest is not None}
    if rest is not None:
        yield from ({"type": "http.request", "body": chunk, "more_body": True} for chunk in rest)
        yield {"type": "http.request", "body": b"", "more_body": False}


class Server:
    """The HTTP handler of an app."""

    def __init__(self, app: App, stream: bool = False) -> None:
        self._app, self._stream, self._loop = app, stream, asyncio.new_event_loop()
        self._state: dict[str, Any] = {}
        self._lifespan: _Call | None = None
        self._thread = threading.get_ident()
        self._others: dict[int, Server] = {}
        """A test node runs concurrent requests in threads. Each gets a loop and a lifespan, like an instance on a real node."""

    def _start(self) -> _Call:
        scope = {"type": "lifespan", "asgi": {"version": "3.0", "spec_version": "2.0"}, "state": self._state}
        call = _Call(self._loop, self._app, scope, [{"type": "lifespan.startup"}])
        try:
            message = call.next_message()
        except Exception:
            # By the ASGI specification the app goes on without a lifespan. One that has none refuses before it receives.
            if call.has_received:
                traceback.print_exc()
            return call
        if message and message["type"] == "lifespan.startup.failed":
            call.finish()
            raise RuntimeError(f"the ASGI app failed to start: {message.get('message', '')}")
        call.resume()
        return call

    def __call__(self, request: Request) -> Response:
        thread = threading.get_ident()
        if thread != self._thread:
            if thread not in self._others:
                self._others[thread] = Server(self._app, self._stream)
            return self._others[thread](request)
        body = _body_messages(*(request._start() if self._stream else (bytes(request.body), None)))
        lifespan = self._lifespan = self._lifespan or self._start()
        call = _Call(self._loop, self._app, self._scope(request), body)

        def finish() -> None:
            try:
                call.finish()
            finally:
                lifespan.log_failure()

        try:
            start = call.expect("http.response.start")
            headers = by_name((name.decode("latin-1"), value.decode("latin-1")) for name, value in start.get("headers", ()))
            # An event stream may be silent for long, and its client waits for the headers.
            first = b"" if headers.get("content-type", [""])[0].startswith("text/event-stream") else call.next_chunk()
            response = Response(first if call.is_complete else call.chunks(first), start["status"], headers)
        except BaseException:
            finish()
            raise
        if response.status >= 500 and call.is_complete:
            # Frameworks send their error page first and raise afterwards. The log needs the error before the response.
            _host.turn.rollback()
            try:
                finish()
            except HttpError:
                raise
            except Exception:
                traceback.print_exc()
        response._on_close = finish
        return response

    def _scope(self, request: Request) -> Message:
        client = _host.info.client_address()
        return {
            "type": "http",
            "asgi": {"version": "3.0", "spec_version": "2.4"},
            "http_version": "1.1",
            "method": request.method,
            "scheme": request.scheme,
            "path": unquote(request.path),
            "raw_path": request.path.encode(),
            "query_string": quote(request.query_string, safe=punctuation).encode(),
            "root_path": "",
            "headers": [(name.lower().encode("latin-1"), value.encode("latin-1")) for name, value in request.headers],
            "client": (client, 0) if client else None,
            "server": request._server(),
            "state": dict(self._state),
        }
