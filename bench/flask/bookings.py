"""The events and holds of examples/bookings on Flask: the same validation, tables and queries, with SQLite.

A write transaction takes the place of the event's lock. A hold stores its job in a table, but nothing runs the job.
"""

import json
import re
import sqlite3
import threading
import time
from typing import Any

from flask import Flask, abort, request

ID = "[A-Za-z0-9_-]{1,64}"
HOLD_SECONDS = 600

SCHEMA = """
    PRAGMA journal_mode = WAL;
    CREATE TABLE IF NOT EXISTS events (id TEXT PRIMARY KEY, title TEXT, seats INTEGER, starts INTEGER);
    CREATE INDEX IF NOT EXISTS events_starts ON events (starts);
    CREATE TABLE IF NOT EXISTS bookings (id TEXT PRIMARY KEY, event TEXT, email TEXT, state TEXT, created INTEGER, until INTEGER);
    CREATE INDEX IF NOT EXISTS bookings_event ON bookings (event, state);
    CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, queue TEXT, payload TEXT, due INTEGER);
    CREATE INDEX IF NOT EXISTS jobs_due ON jobs (due)"""

AVAILABILITY = """
    SELECT id, title, starts, seats - (SELECT count(*) FROM bookings WHERE event = e.id AND state IN ('held', 'paid')) AS free
    FROM events e WHERE starts > ? ORDER BY starts LIMIT 100"""

app = Flask(__name__)
connections = threading.local()


def connect() -> sqlite3.Connection:
    connection = sqlite3.connect("bookings.db", timeout=60, isolation_level=None)
    connection.row_factory = sqlite3.Row
    connection.execute("PRAGMA synchronous = FULL")
    return connection


def database() -> sqlite3.Connection:
    """This thread's connection."""
    if not hasattr(connections, "own"):
        connections.own = connect()
    own: sqlite3.Connection = connections.own
    return own


def text(value: object, pattern: str) -> str:
    if not isinstance(value, str) or not value.isprintable() or not re.fullmatch(pattern, value):
        abort(400)
    return str(value)


def list_events() -> list[dict[str, Any]]:
    return [dict(row) for row in database().execute(AVAILABILITY, [int(time.time()) // 60 * 60])]


def add_event(event: str) -> tuple[str, int]:
    body = request.get_json(force=True)
    database().execute("INSERT INTO events VALUES (?, ?, ?, ?)", [event, body["title"], body["seats"], body["starts"]])
    return "", 204


def hold(event: str, code: str) -> dict[str, str]:
    email = text(request.get_json(force=True).get("email"), r"[^@\s]{1,64}@[^@\s]{1,189}")
    booking, now = f"{text(event, ID)}/{text(code, ID)}", int(time.time())
    with database() as turn:
        turn.execute("BEGIN IMMEDIATE")
        if found := turn.execute("SELECT state FROM bookings WHERE id = ?", [booking]).fetchone():
            return {"state": found["state"]}
        details = turn.execute("SELECT seats, starts FROM events WHERE id = ?", [event]).fetchone() or abort(404)
        [taken] = turn.execute("SELECT count(*) FROM bookings WHERE event = ? AND state IN ('held', 'paid')", [event]).fetchone()
        if taken >= details["seats"] or now >= details["starts"]:
            abort(409)
        until = now + HOLD_SECONDS
        turn.execute("INSERT INTO bookings VALUES (?, ?, ?, 'held', ?, ?)", [booking, event, email, now, until])
        turn.execute("INSERT INTO jobs VALUES (NULL, 'holds', ?, ?)", [json.dumps({"event": event, "code": code}), until])
    return {"state": "held"}


# Not decorators, which the type checker would refuse without Flask installed.
app.get("/events")(list_events)
app.put("/events/<event>")(add_event)
app.put("/bookings/<event>/<code>")(hold)

# gunicorn runs this once, before it forks its workers.
first = connect()
first.executescript(SCHEMA)
first.close()
