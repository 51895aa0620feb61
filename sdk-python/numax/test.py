"""Nodes for unit tests. They run in the numax program, which must be on the PATH or named by the variable NUMAX. The module runs in
the test's process. Values that a test names itself, such as `Counter("a")`, are those of the node that was made or called last.
Threads use the nodes one at a time."""

from __future__ import annotations

import json
import math
import os
import sys
import traceback
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, Literal, TypeVar
from urllib.parse import urlsplit

from numax import events
from numax._client import Stopped
from numax._node import NodeState, Session
from numax._patches import patched
from numax._threads import exclusive, join_call
from numax._values import Data, Duration, data
from numax.http import SMALL, Repeated, Request, Response, by_name, header_lines, respond, to_response
from numax.jobs import run_attempt

T = TypeVar("T")

_HANDLERS: dict[str, Callable[[Any], None]] = {
    "changes": lambda event: events.change(event.changes),
    "message": events.message,
    "peer": events.peer,
}


@dataclass(frozen=True)
class StoredJob:
    """A job of a test node."""

    id: str
    queue: str
    key: str | None
    payload: Any
    state: Literal["waiting", "failed"]
    attempts: int
    """How many attempts have failed."""
    due: float
    """When it runs next, or when it failed, in seconds since 1970."""
    error: str | None
    """Why its last attempt failed."""


class Node:
    """An empty node that runs this module: `Node(app)`, after `import app`.

    `env` has the settings, which are added to `os.environ` while the node runs a call. `fetch` stands for other servers: it gets
    each request of `numax.fetch`, and returns what a handler returns. `max_body` is the node's `http.max_body` in bytes.

    The node has the `[tables]`, `[queues]` and `[capabilities]` of the file `policy`, by default the policy of the module's
    project. The grants bind the module's handlers, and not the test's own calls. `tables` declares tables without a file,
    and the node then grants everything: `{"notes": {"maps": "note:*", "columns": {"title": "text"}}}`. So does `queues`:
    `{"mail": {"attempts": 3}}`. Without a policy and without `queues`, every name is a queue with the default settings.
    """

    def __init__(
        self, module: Any, *, env: Mapping[str, str] | None = None, fetch: Callable[[Request], Any] | None = None, max_body: int = 16 << 20,
        policy: str | os.PathLike[str] | None = None, tables: Mapping[str, Mapping[str, Any]] | None = None,
        queues: Mapping[str, Mapping[str, Any]] | None = None,
    ) -> None:
        sections = {"tables": tables, "queues": queues}
        source: dict[str, object] = {name: json.dumps(section, default=dict) for name, section in sections.items() if section is not None}
        if policy is not None and source:
            raise TypeError(f"pass a test node either policy or {' and '.join(source)}, not both")
        if not source:
            source = {"file": os.path.abspath(policy)} if policy else {"near": _folders(module)}
        self._module = module
        self._max_body = max_body
        with exclusive():
            self._state = NodeState(source)
            self._env = {name: env[name] for name in self._state.request("env", names=list(env))} if env else {}
        self._state.fetch = fetch and partial(_fetch, fetch)
        self._others: dict[int, Node] = {}
        """The nodes that it was ever linked with, directly or through others."""
        self.id = self._state.id
        """The node's id, as changes and messages name it."""
        self._turn("init", self._init)

    @exclusive()
    def http(self, method: str, target: str, body: Data = b"", headers: Mapping[str, str] | None = None) -> Response:
        """The module's answer to a request."""
        content = data(body, "the body")
        lines = list((headers or {}).items())
        if len(content) > SMALL and "content-length" not in by_name(lines):
            lines.append(("content-length", str(len(content))))  # A streaming app cannot measure the body.
        request = Request(method, target, lines, _chunks(content))
        head = {"method": method, "path": request.path, "headers": _as_text(dict(lines)), "length": len(content)}
        begun = self._begin("handler", request=head | {"max-body": self._max_body})
        if begun.session is None:
            return _response(begun.response)
        response = self._call(Session(self._state, begun.session, True), partial(self._serve, request))
        self._deliver()
        return response

    def concurrently(self, count: int, f: Callable[[int], T]) -> list[T]:
        """Calls `f(0)` to `f(count - 1)` concurrently, and returns their results: `node.concurrently(3, lambda _: node.http(…))`.

        Each request has its own turns and locks. They are interleaved in a fixed order that exposes races. Watchers, subscribers
        and linked nodes get the writes when all calls have returned.
        """
        return self.turn(lambda: self._fork(count, f))

    def tick(self) -> None:
        """Calls every function that the clock calls, once."""
        for name in events._timers:
            self._turn("event", partial(events.tick, name))

    def run_jobs(self) -> int:
        """Runs every job that is due, also those that the handlers enqueue, and returns the number of attempts.

        Jobs never run by themselves. A handler's exception is logged and does not fail the test, so check `jobs()`.
        """
        return self._run_jobs(None)

    @exclusive()
    def advance(self, duration: Duration) -> int:
        """Moves the clock forward by seconds or a `timedelta`, and stops it as `at` does. Returns the number of attempts.

        Each job, retry and occurrence of a schedule runs at its own due time.
        """
        seconds = duration.total_seconds() if hasattr(duration, "total_seconds") else duration
        if not 0 <= seconds < math.inf:
            raise ValueError(f"advance() needs seconds or a timedelta that is not negative, not {duration}")
        start = self._state.time()
        self.at(start)
        return self._run_jobs(round(start * 1000) + round(seconds * 1000))

    @exclusive()
    def jobs(self, queue: str | None = None) -> list[StoredJob]:
        """The waiting and failed jobs of all queues or of one, by due time. Occurrences are listed after `run_jobs` or `advance`."""
        listed = self._state.request("jobs", queue=queue)
        return [StoredJob(**vars(job) | {"payload": json.loads(job.payload), "due": job.due / 1000}) for job in listed]

    def run(self) -> None:
        """Runs the module's command."""
        self._turn("handler", self._module.run)

    def turn(self, f: Callable[[], T]) -> T:
        """Does something there as one turn, which an exception takes back."""
        return self._turn("test", f)

    def shutdown(self) -> None:
        """Lets the module go."""
        self._turn("event", getattr(self._module, "shutdown", lambda: None))

    @exclusive()
    def deny(self, *families: str) -> None:
        """Denies these families, such as "sets", or "locks"."""
        self._state.request("deny", grants=families)

    @exclusive()
    def at(self, time: float) -> None:
        """Stops the node's clock at this time, in seconds since 1970. Only a sleep of the module advances it.

        The module reads this clock through `time`, `datetime` and `numax.id()`. It also decides which of two concurrent writes wins.
        Expiring values, windows, the receipts of `turn.once` and the `ttl` of claims follow it.
        """
        self._state.set_time(time)

    @exclusive()
    def sync(self, other: Node) -> None:
        """Links two nodes: they exchange what they have, and from now on everything at once."""
        self._state.client.request("link", nodes=[self._state.number, other._state.number])
        cluster = {self._state.number: self, other._state.number: other, **self._others, **other._others}
        for node in cluster.values():
            node._others = cluster
        self._deliver()

    @exclusive()
    def cut(self, other: Node) -> None:
        """Cuts them off from each other. All nodes that were ever linked are voters, so a lock or a claim without their majority
        is `Unavailable`."""
        self._state.client.request("cut", nodes=[self._state.number, other._state.number])
        self._deliver()

    def _init(self) -> None:
        events.ask()
        getattr(self._module, "init", lambda: None)()

    def _serve(self, request: Request) -> Response:
        session = Session.here()
        try:
            response = respond(self._module.http, request)
            parts = []
            try:
                sent = session.request("respond", status=response.status, headers=_as_text(response.headers))
                for part in response.parts():
                    if not isinstance(response.body, bytes):
                        session.call("turn.commit")
                    parts.append(part)
            finally:
                response._close()
        except Stopped as stopped:
            traceback.print_exc()
            return _response(stopped.response)
        response.body = b"".join(parts)
        return response if sent is None else _response(sent, response.body)

    def _fork(self, count: int, f: Callable[[int], T]) -> list[T]:
        session = Session.here()

        def run(index: int) -> T:
            join_call()
            Session.current = Session(self._state)
            return self.turn(partial(f, index))

        try:
            return self._state.client.fork(count, run)
        finally:
            Session.current = session

    @exclusive()
    def _run_jobs(self, until_ms: int | None) -> int:
        attempts = 0
        while True:
            due = self._state.request("job", until=until_ms)
            if self._state.now is not None:
                self._state.now = due.now / 1000
            if due.job is not None:
                self._call(Session(self._state, due.session, True), partial(_attempt, due.job), is_job=True)
                attempts += 1
            if not self._deliver() and due.job is None:
                return attempts

    @exclusive()
    def _turn(self, kind: str, f: Callable[[], T]) -> T:
        """Runs `f` in a new session, and then the handlers that hear of what it did."""
        result = self._call(Session(self._state, self._begin(kind).session, kind != "test"), f)
        self._deliver()
        return result

    def _begin(self, kind: str, **fields: object) -> Any:
        # A call inside a turn of the test sees what that turn has written.
        if (outer := Session.current) and not outer.is_own:
            outer.call("turn.commit")
        return self._state.request("begin", kind=kind, **fields)

    def _call(self, session: Session, f: Callable[[], T], is_job: bool = False) -> T:
        """Runs `f` in this session, and ends it. An exception rolls its last turn back."""
        outer = Session.current
        Session.current = session
        ending: dict[str, object] = {"failed": True}
        try:
            with patched(self._state, self._module, self._env):
                result = f()
            ending = {"outcome": result} if is_job else {}
            return result
        finally:
            try:
                session.request("end", **ending)
            finally:
                Session.current = outer if outer and not outer.is_own else Session(self._state)

    def _deliver(self) -> bool:
        """Calls the handlers of all changes, messages and members that wait on the linked nodes. Returns whether there were any."""
        has_delivered = False
        while due := self._state.request("event"):
            node = self._others.get(due.node, self)
            node._call(Session(node._state, due.session, True), partial(_HANDLERS[due.event.tag], due.event.value))
            has_delivered = True
        if Session.current is None or Session.current.is_own:
            Session.current = Session(self._state)
        return has_delivered


def _folders(module: object) -> list[str]:
    """Where the search for the policy starts: at the module, at the test that creates the node, and in the working directory."""
    files = [getattr(module, "__file__", None), sys._getframe(2).f_globals.get("__file__")]
    return [*(os.path.dirname(os.path.abspath(file)) for file in files if file), os.getcwd()]


def _chunks(body: bytes) -> Iterator[bytes]:
    yield body[:SMALL]
    if len(body) > SMALL:
        Session.here().request("wait", reason="body")
        yield body[SMALL:]


def _as_text(headers: Mapping[str, str | list[str]]) -> list[tuple[str, str]]:
    return [(name, str(line)) for name, value in headers.items() for line in header_lines(value)]


def _joined(lines: list[tuple[str, str]]) -> dict[str, str]:
    return {name: Repeated.of(values) for name, values in by_name(lines).items()}


def _response(sent: Any, body: bytes = b"") -> Response:
    """A response of the node. It has no body of its own if it passes on the handler's."""
    return Response(body if sent.body is None else sent.body, sent.status, _joined(sent.headers))


def _attempt(job: Any) -> object:
    """Runs the handler of a job. The node knows the outcome of one that it has stopped."""
    try:
        kind, delay_ms, reason = run_attempt(job.queue, job.id, job.payload, job.attempt)
    except Stopped:
        traceback.print_exc()
        return None
    return {"tag": kind, "val": delay_ms if kind == "later" else reason}


def _fetch(
    server: Callable[[Request], Any], caller: Session, url: str, method: str, headers: list[tuple[str, bytes]], body: bytes
) -> Response:
    parts = urlsplit(url)
    target = (parts.path or "/") + (parts.query and f"?{parts.query}")
    request = Request(method, target, [(name, value.decode("latin-1")) for name, value in headers], [body])
    request.scheme = parts.scheme
    request.host = parts.netloc
    Session.current = Session(caller.node)  # The server is the test's own code.
    try:
        response = to_response(server(request))
        return Response(b"".join(response.parts()), response.status, _joined(_as_text(response.headers)))
    finally:
        Session.current = caller
