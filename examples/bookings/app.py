"""Sells seats for events. This file reads and validates the requests."""

import hmac
import re
import time
from typing import Any

import seats
from numax import HttpError, Request, follow, sql
from settings import setting

YEAR = 365 * 86_400
"""A job waits for at most 366 days, and the reminder is a job."""

ID = "[A-Za-z0-9_-]{1,64}"

AVAILABILITY = """
    SELECT id, title, starts, seats - (SELECT count(*) FROM bookings WHERE event = e.id AND state IN ('held', 'paid')) AS free
    FROM events e WHERE starts > ? ORDER BY starts LIMIT 100"""


def http(request: Request) -> object:
    match request.route:
        case ["GET", "events"]:
            # Pages that connect within one minute share the query.
            follow(sql.live(AVAILABILITY, int(time.time()) // 60 * 60), key="id")
            return ""
        case ["PUT", "events", event]:
            require(request, "authorization", f"Bearer {setting('ADMIN_TOKEN')}")
            body, now = json_object(request), int(time.time())
            details: seats.Event = {
                "title": text(body.get("title"), "title", ".{1,100}"),
                "seats": number(body.get("seats"), "seats", 1, 100_000),
                "starts": number(body.get("starts"), "starts", now, now + YEAR),
            }
            seats.add_event(text(event, "the event", ID), details)
            return None
        case ["PUT", "bookings", event, code]:
            email = text(json_object(request).get("email"), "email", r"[^@\s]{1,64}@[^@\s]{1,189}")
            return {"state": seats.hold(text(event, "the event", ID), text(code, "the code", ID), email)}
        case ["GET", "bookings", event, code]:
            follow(sql.live("SELECT id, state, until FROM bookings WHERE id = ?", f"{event}/{code}"), key="id")
            return ""
        case ["POST", "payments"]:
            require(request, "x-signature", hmac.new(setting("WEBHOOK_SECRET").encode(), request.body, "sha256").hexdigest())
            body = json_object(request)
            event, _, code = text(body.get("booking"), "booking", f"{ID}/{ID}").partition("/")
            return {"result": seats.pay(event, code, text(body.get("payment"), "payment", ID))}
    raise HttpError(404, "not found")


def require(request: Request, header: str, expected: str) -> None:
    if not hmac.compare_digest((request.header(header) or "").encode(), expected.encode()):
        raise HttpError(401, f"the header {header} is missing or wrong")


def json_object(request: Request) -> dict[str, Any]:
    body = request.json()
    if not isinstance(body, dict):
        raise HttpError(400, "the body must be a JSON object")
    return body


def text(value: object, name: str, pattern: str) -> str:
    if not isinstance(value, str) or not value.isprintable() or not re.fullmatch(pattern, value):
        raise HttpError(400, f"{name} must be printable text that matches {pattern}")
    return value


def number(value: object, name: str, least: int, most: int) -> int:
    if type(value) is not int or not least <= value <= most:
        raise HttpError(400, f"{name} must be a whole number from {least} to {most}")
    return value
