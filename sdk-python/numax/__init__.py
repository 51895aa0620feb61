"""Write numax modules in Python.

A module defines any of these functions, and numax calls them:

- `http(request: Request)` for each HTTP request. It returns a `Response`, or its body: text, bytes, what becomes JSON, an
  iterator whose items are sent one by one, or None for 204; a tuple is a body with its status and headers,
- `run()` once; the module is a command,
- `init()`, `shutdown()` first and last, in the instance that hears of timers, changes and messages.

It registers functions at the top level: `queue`, `every`, `cron`, `watch`, `subscribe`, `on_peer`.

The top level runs while the module is built, and its result is part of the component. If it reads a variable or draws random
bytes, each instance runs it instead. It can name values and register functions, but only handlers can call numax. Requests
are answered by instances of their own, as a rule a fresh one each: keep state in numax, not in variables.

What a handler writes is one batch. An exception takes it back, and so does any answer of 500 or more. Other answers keep it.
"""

from numax._values import Json, Value
from numax._wsgi import asgi, wsgi
from numax.blobs import Blob, BlobInfo, Blobs
from numax.errors import Denied, HttpError, Invalid, NumaxError, Quota, Unavailable
from numax.events import Change, Message, cron, every, on_peer, subscribe, watch
from numax.expiry import Expiring
from numax.families import Counter, Doc, List, Map, PnCounter, Register, Set, local
from numax.http import Request, Response, fetch
from numax.jobs import Job as Job
from numax.jobs import Queue as Queue
from numax.jobs import queue as queue
from numax.many import Counters, Docs, Lists, Maps, PnCounters, Registers, Sets
from numax.others import Peer, follow, id, in_turns, info, live, passwords, peers, publish, turn
from numax.queries import sql
from numax.tokens import InvalidToken, verify_jwt
from numax.unique import claims

# `from numax import *` leaves out the names of jobs, which would hide the standard library's `queue` and `Queue`.
__all__ = [
    "Blob", "BlobInfo", "Blobs", "Change", "Counter", "Counters", "Denied", "Doc", "Docs", "Expiring", "HttpError", "Invalid",
    "InvalidToken", "Json", "List", "Lists", "Map", "Maps", "Message", "NumaxError", "Peer", "PnCounter", "PnCounters", "Quota", "Register",
    "Registers", "Request", "Response", "Set", "Sets", "Unavailable", "Value", "asgi", "claims", "cron", "every", "fetch", "follow", "id",
    "in_turns", "info", "live", "local", "on_peer", "passwords", "peers", "publish", "sql", "subscribe", "turn", "verify_jwt", "watch",
    "wsgi",
]
