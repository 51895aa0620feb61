"""Makes calls as wit/calls.json writes them, which says how, by the functions of the SDK: on a node in memory in the tests
here, and as a guest in those of the host."""

from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import numax

FAMILIES: dict[str, Any] = {
    "counters": (numax.Counter, numax.Counters),
    "pn-counters": (numax.PnCounter, numax.PnCounters),
    "registers": (numax.Register, numax.Registers),
    "maps": (numax.Map, numax.Maps),
    "sets": (numax.Set, numax.Sets),
    "lists": (numax.List, numax.Lists),
    "docs": (numax.Doc, numax.Docs),
}


class Shown(dict[str, Any]):
    """An object of the table. Any other dictionary is a document."""


class Broken(Exception):
    """The source of a file has failed."""


def query(statement: str, values: list[Any]) -> list[Shown]:
    rows = numax.sql(statement, *values)
    return [Shown({name: Shown(hex=x.hex()) if isinstance(x, bytes) else x for name, x in row.items()}) for row in rows]


def metadata(info: numax.BlobInfo | None) -> Shown | None:
    return info and Shown({"size": info.size, "content-type": info.content_type})


def put_broken(key: str, kind: str, pieces: list[Any]) -> None:
    def source() -> Iterator[Any]:
        yield from pieces
        raise Broken

    try:
        numax.Blob(key).put(source(), kind)
    except Broken:
        return
    raise RuntimeError("the upload has ignored the failure of its source")


def deliver(url: str, job: numax.Job) -> None:
    """The README of host/guest/runtime/tests/families describes it."""
    status = numax.fetch(url, "POST", body=f"{job.queue} {job.id} {job.attempt}").status
    numax.Counter(f"status:{status}").increment(1)
    if status == 422:
        return job.fail("refused")
    if status == 429:
        return job.later(0.01)
    if status != 200:
        raise RuntimeError(f"status {status}")


QUEUES = {name: numax.queue(name, deliver) for name in ("mail", "undeclared")}

OTHERS: dict[str, Any] = {
    "jobs": SimpleNamespace(
        enqueue=lambda name, payload, ms, key: QUEUES[name].enqueue(payload, delay=ms / 1000, key=key),
        cancel=lambda name, id: QUEUES[name].cancel(id=id),
        cancel_key=lambda name, key: QUEUES[name].cancel(key=key),
    ),
    "local": numax.local, "info": numax.info, "passwords": numax.passwords,
    "turn": SimpleNamespace(**{**vars(numax.turn), "once": lambda key, ms: numax.turn.once(key, remember=ms / 1000)}),
    "cluster": SimpleNamespace(peers=numax.peers),
    "sql": SimpleNamespace(
        query=query,
        follow=lambda statement, values: numax.follow(numax.sql.live(statement, *values)),
        follow_keyed=lambda statement, values, key: numax.follow(numax.sql.live(statement, *values), key=key),
    ),
    "expiring": SimpleNamespace(
        get=lambda key: numax.Expiring(key).get(),
        set=lambda key, x, ms: numax.Expiring(key).set(x, ttl=ms / 1000),
        remove=lambda key: numax.Expiring(key).remove(),
        increment=lambda key, by, ms: numax.Expiring(key).increment(by, window=ms / 1000),
        count=lambda key, ms: numax.Expiring(key).count(window=ms / 1000),
    ),
    "claims": SimpleNamespace(
        claim=lambda key, owner, ms: numax.claims.claim(key, owner, ttl=ms and ms / 1000),
        owner=numax.claims.owner,
        release=numax.claims.release,
    ),
    "blobs": SimpleNamespace(
        put=lambda key, kind, pieces: metadata(numax.Blob(key).put(pieces, kind)),
        put_broken=put_broken,
        get=lambda key: numax.Blob(key).info() and numax.Blob(key).open().read(),
        stat=lambda key: metadata(numax.Blob(key).info()),
        remove=lambda key: numax.Blob(key).remove(),
        keys=numax.Blobs().keys,
    ),
}


def put(url: str, body: str, milliseconds: str) -> str:
    """For tests of the host alone."""
    answer = numax.fetch(url, "PUT", {"X-Asked": "1"}, body, int(milliseconds) / 1000)
    return f"{answer.status} {answer.headers['x-answered']} {len(answer.text())}"


def find(family: str, name: str, args: list[Any]) -> tuple[Any, list[Any]]:
    """The function and the rest of its arguments."""
    if family == "fetch":
        return put, args
    if family in OTHERS:
        return getattr(OTHERS[family], name), args
    one, many = FAMILIES[family]
    if name == "keys" or not isinstance(args[0], str):
        return getattr(many(), name), args
    if family == "docs" and name in ("get", "set", "insert", "remove"):
        return getattr(one(args[0]).part(args[1]), name), args[2:]
    return getattr(one(args[0]), name), args[1:]


def read(x: Any, named: dict[str, Any]) -> Any:
    """What the table writes, as guests have it. `named` are answers of earlier calls."""
    if isinstance(x, str):
        return x.replace("\ue000", "\ud800")  # what no text has: half of a surrogate pair
    if isinstance(x, list):
        return [read(one, named) for one in x]
    match x:
        case {"as": name}:
            return named[name]
        case {"int": digits}:
            return int(digits)
        case {"hex": digits}:
            return bytes.fromhex(digits)
        case {"times": [text, number]}:
            return text * number
        case dict():
            return {name: read(one, named) for name, one in x.items()}
    return x


def shown(x: Any) -> Any:
    """An answer as the table writes it; a page has no `next`, as the SDK goes on by itself."""
    if isinstance(x, bytes):
        try:
            return x.decode()
        except UnicodeDecodeError:
            return {"hex": x.hex()}
    if isinstance(x, Shown):
        return {name: shown(one) for name, one in x.items()}
    if isinstance(x, dict):  # a document
        return bytes(numax.Json(x)).decode()
    if isinstance(x, int) and abs(x) >= 2**53:
        return {"int": str(x)}
    return [shown(one) for one in x] if isinstance(x, (list, tuple)) else x


def play(calls: list[Any]) -> list[Any]:
    """What came of each call: `{"gives"}` or `{"fails", "why"}`."""
    named: dict[str, Any] = {}
    return [make(named, **call) for call in calls]


def make(named: dict[str, Any], call: str, args: Any = (), **more: Any) -> Any:
    """What came of one call."""
    if call == "trap":
        raise RuntimeError("as told")
    family, _, name = call.partition(".")
    try:
        f, rest = find(family, name.replace("-", "_"), read(list(args), named))
        within = rest.pop() if rest and isinstance(rest[-1], dict) and name in ("entries", "keys", "clear") else {}
        answer = f(*rest, **within)
        if isinstance(answer, Iterator):
            return {"gives": {"keys" if name == "keys" else "entries": [shown(one) for one in answer]}}
    except numax.NumaxError as error:
        return {"fails": error.code, "why": error.detail}
    if "as" in more:
        named[more["as"]] = answer
    return {"gives": shown(answer)}
