"""Events with a limited number of seats, in an SQLite database that every node of the cluster shares."""

import numax
from flask import Flask, abort, redirect, request
from flask.typing import ResponseReturnValue
from sqlalchemy import create_engine, func, select
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import Session, sessionmaker

from models import Booking, Comment, Event

transaction = sessionmaker(create_engine("sqlite+numax://")).begin

app = Flask(__name__)
app.config["PROPAGATE_EXCEPTIONS"] = True  # numax handles exceptions and rolls the writes back


@app.get("/")
def home() -> ResponseReturnValue:
    return redirect("/events")


@app.get("/events")
def list_events() -> ResponseReturnValue:
    query = select(Event.name, Event.seats, func.count(Booking.id).label("booked")).outerjoin(Booking)
    with transaction() as session:
        return [row._asdict() for row in session.execute(query.group_by(Event.id).order_by(Event.id.desc()).limit(100))]


@app.post("/events")
def add_event() -> ResponseReturnValue:
    match request.get_json(force=True):
        case {"name": str(name), "seats": int(seats)} if is_text(name) and 0 < seats < 2**53:
            event = Event(name=name, seats=seats)
        case _:
            abort(400, "send JSON with a name and a number of seats")
    with transaction() as session:
        session.add(event)
        try:
            session.flush()
        except IntegrityError:
            abort(409, "the name is taken")
        return {"id": event.id, "name": event.name, "seats": event.seats}, 201


# Requests that write run as if one after another, on whichever node, so no seat is sold twice.
@app.put("/events/<name>/bookings/<guest>")
def book(name: str, guest: str) -> ResponseReturnValue:
    with transaction() as session:
        event = event_named(session, name)
        booking = session.scalar(select(Booking).filter_by(event=event.id, guest=guest))
        if booking is None:
            if session.scalars(select(func.count()).where(Booking.event == event.id)).one() >= event.seats:
                abort(409, "sold out")
            booking = Booking(event=event.id, guest=guest)
            session.add(booking)
            session.flush()
        return {"id": booking.id, "event": event.id, "guest": guest}


@app.get("/events/<name>/comments")
def list_comments(name: str) -> ResponseReturnValue:
    with transaction() as session:
        query = select(Comment.id, Comment.event, Comment.body).filter_by(event=event_named(session, name).id)
        return [row._asdict() for row in session.execute(query.order_by(Comment.id.desc()).limit(100))]


# policy.toml lists this table under `merge`, so a node that is cut off still takes comments.
@app.post("/events/<name>/comments")
def add_comment(name: str) -> ResponseReturnValue:
    body = request.get_data(as_text=True)
    if not is_text(body):
        abort(400, "send the comment as text")
    with transaction() as session:
        comment = Comment(event=event_named(session, name).id, body=body)
        session.add(comment)
        session.flush()
        return {"id": comment.id, "event": comment.event, "body": body}, 201


def event_named(session: Session, name: str) -> Event:
    return session.scalar(select(Event).filter_by(name=name)) or abort(404, "no such event")


def is_text(text: str) -> bool:
    return bool(text.strip()) and len(text) <= 1000


http = numax.wsgi(app)
