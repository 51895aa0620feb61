"""The SDK's HTTP API, and the usual libraries. Each request gets a fresh instance."""

import asyncio
import collections
import contextlib
import dataclasses
import datetime
import email.message
import gzip
import hashlib
import importlib.metadata
import importlib.resources
import io
import logging
import mimetypes
import os
import random
import secrets
import time
import uuid
import xml.dom.minidom
import xml.etree.ElementTree
import zipfile
import zoneinfo

import clients
import flask
import jwt
import markdown
import numax
import starlette_site
import tzdata
from numax import Doc, Map, Response, fetch
from werkzeug.security import check_password_hash, generate_password_hash

DICE = random.Random()
OSLO = zoneinfo.ZoneInfo("Europe/Oslo")
NOON = datetime.datetime(2030, 7, 1, 12, tzinfo=datetime.timezone.utc)

site = flask.Flask(__name__, static_url_path="/flask/static")
site.config.update(PROPAGATE_EXCEPTIONS=True, SECRET_KEY="only a test")
wsgi = numax.wsgi(site)
asgi = numax.asgi(starlette_site.app)


def upstream():
    return os.environ["UPSTREAM"]


@site.get("/flask/page")
def page():
    return flask.render_template("page.html", name="<tea>")


@site.get("/flask/secret")
def secret():
    return site.secret_key


@site.post("/flask/book")
def book() -> str:
    guest = flask.request.get_data(as_text=True)
    if not numax.turn.once(guest):
        return "-1"
    numax.turn.lock("seats")
    site.logger.warning("booking for %s", guest)
    taken = numax.sql("SELECT count(*) AS taken FROM seats")[0]["taken"]
    Map(f"cases:seat:{taken}")["guest"] = guest
    return str(taken)


@site.post("/flask/upload")
def upload():
    file = flask.request.files["f"]
    return f"file:{file.filename}:{len(file.read())}"


@site.get("/flask/cookies")
def cookies():
    return "ok", [("Set-Cookie", "tea=1"), ("Set-Cookie", "cup=2")]


@site.get("/flask/session")
def session():
    flask.session["n"] = 1
    return "ok"


@site.get("/flask/name/<name>")
def name(name):
    return name


@site.get("/flask/client/<name>")
def client(name):
    return f"{flask.request.remote_addr} {name} {flask.request.args['q']}"


@site.get("/flask/too-big")
def too_big():
    Map("cases:big")["value"] = bytes(2 << 20)


@site.errorhandler(LookupError)
def handle_lookup_error(_error):
    Map(f"cases:errors:{flask.request.args['key']}")["on-error"] = ""
    return "handled", 422


@site.get("/flask/errors/<how>")
def refuse(how):
    written = Map(f"cases:errors:{flask.request.args['key']}")
    if how == "kept":
        return ",".join(field for field, _ in written) or "nothing"
    written["handler"] = ""
    if how == "abort":
        flask.abort(409)
    if how == "redirect":
        flask.abort(flask.redirect("/", 303))
    if how == "own":
        raise LookupError
    return "wrong password", 401


@site.get("/flask/range")
def part():
    return flask.send_file(io.BytesIO(b"0123456789"), download_name="grün.txt")


@site.get("/flask/drip")
def flask_drip():
    return flask.stream_with_context(drip())


@site.route("/flask/later", methods=["GET", "POST"])
def later():
    response = flask.make_response("ok")
    response.call_on_close(starlette_site.wait_and_fail)
    starlette_site.steps.increment()
    return response


@site.get("/flask/template-error")
def template_error():
    try:
        return flask.render_template_string("{{ 1 // n }}", n=0)
    except ZeroDivisionError:
        return "ZeroDivisionError"


def drip():
    yield "one"
    fetch(f"{upstream()}/held")
    yield "two"


def mail():
    message = email.message.EmailMessage()
    message["Subject"] = "tea"
    message.set_content("hello")
    return message.as_string().splitlines()[0]


def archive():
    with zipfile.ZipFile(held := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as made:
        made.writestr("a.txt", "tea")
    return zipfile.ZipFile(held).read("a.txt").decode()


def emoji():
    text = Doc(f"cases:{numax.id()}").text()
    text.set("🍵🍶ж")
    text.remove(0, 2)
    text.insert(2, "-")
    text.set(text.get().replace("🍶", "🍷"))
    return text.get()


def keys():
    held = Map(f"cases:{numax.id()}")
    for key in [*(f"k{n}" for n in range(2500)), "é", "é\uffff", "é🍵", "ê"]:
        held[key] = ""
    return f"{len(list(held))} {len(list(held.entries(prefix='é')))} {held.get('é') is not None}"


def ids():
    made = [numax.id() for _ in range(500)]
    return made == sorted(set(made)) and {len(one) for one in made}


def in_turns():
    held = Map(f"cases:{numax.id()}")
    for n in numax.in_turns(range(150)):
        numax.turn.lock_here(str(n))
    for n in numax.in_turns(range(900)):
        for field in range(12):
            held[f"{n} {field}"] = ""
    return len(list(held.entries(limit=0)))


def bytes_in_a_turn():
    """The test nodes of the SDKs accept the same number of these writes."""
    with contextlib.suppress(numax.Invalid):
        for n in range(10_000):
            Map("m")[f"{n:06}"] = bytes(1000)
    numax.turn.rollback()
    return n


def more_than_memory():
    """Passes 300 MB to the host. The instance has 256 MiB."""
    for _ in range(300):
        Map("m")["value"] = bytes(1_000_000)
        numax.turn.rollback()
    return "ok"


async def forget_a_task():
    starlette_site.kept.append(asyncio.create_task(starlette_site.audit()))
    await asyncio.sleep(0)


VALUES = {
    "ids": ids,
    "in-turns": in_turns,
    "bytes-in-a-turn": bytes_in_a_turn,
    "more-than-memory": more_than_memory,
    "forgotten-task": lambda: asyncio.run(forget_a_task()),
    "random": random.random,
    "uuid": uuid.uuid4,
    "secrets": secrets.token_hex,
    "time": time.time,
    "own-generator": DICE.random,
    "most-common": lambda: collections.Counter("teetee").most_common(1)[0][0],
    "strptime": lambda: datetime.datetime.strptime("1 Jul 2030", "%d %b %Y").date(),
    "dataclass": lambda: dataclasses.make_dataclass("Cup", ["n"])(1),
    "etree": lambda: xml.etree.ElementTree.fromstring("<a>tea</a>").text,
    "minidom": lambda: xml.dom.minidom.parseString("<a>tea</a>").firstChild.tagName,
    "mail-write": mail,
    "mail-read": lambda: email.message_from_string("Subject: tea\n\n")["Subject"],
    "zip": archive,
    "mimetypes": lambda: mimetypes.guess_type("a.png")[0],
    "logging": lambda: logging.warning("tea"),
    "idna": lambda: "grün.example".encode("idna").decode(),
    "latin-9": lambda: b"\xa4".decode("iso-8859-15"),
    "markdown": lambda: markdown.markdown("*tea*"),
    "markdown-extension": lambda: markdown.markdown("*tea*", extensions=["tables"]),
    "package-data": lambda: "UTC" in importlib.resources.files(tzdata).joinpath("zones").read_text(),
    "zone-top": lambda: NOON.astimezone(OSLO).hour,
    "zone": lambda: NOON.astimezone(zoneinfo.ZoneInfo("Asia/Tokyo")).hour,
    "zone-utc": lambda: NOON.astimezone(zoneinfo.ZoneInfo("UTC")).hour,
    "sha256": lambda: hashlib.sha256(b"").hexdigest()[:8],
    "pbkdf2": lambda: len(hashlib.pbkdf2_hmac("sha256", b"a", b"b", 2)),
    "gzip": lambda: gzip.decompress(fetch(f"{upstream()}/gzip", headers={"accept-encoding": "gzip"}).body).decode(),
    "moved": lambda: fetch(f"{upstream()}/moved").status,
    "send-big": lambda: fetch(f"{upstream()}/count", "POST", body=bytes(3_000_000)).text(),
    "send-connection": lambda: fetch(f"{upstream()}/plain", headers={"Connection": "close"}).text(),
    "password": lambda: check_password_hash(generate_password_hash("tea"), "tea"),
    "jwt": lambda: jwt.decode(jwt.encode({"tea": 1}, "k" * 32), "k" * 32, ["HS256"]),
    "jwt-rsa": lambda: jwt.encode({}, "key", "RS256"),
    "yaml": lambda: importlib.import_module("yaml").safe_load("tea: [1, 2]"),
    "metadata": lambda: importlib.metadata.version("flask"),
    "private-file": lambda: open("/tmp/mine", "x").close(),
    "emoji": emoji,
    "keys": keys,
}


HEADERS = {
    "line-feed": {"x-tea": "green\nx-cup:1"},
    "colon": {"x-tea:green": "1"},
    "space": {"x tea": "green"},
    "euro": {"x-tea": "€"},
    "latin-1": {"x-tea": "green", "x-cup": "grün"},
    "others": {"X-Tea": [1, "a:\tb"]},
}


def route(request):
    match request.route[1:]:
        case ["flask", *_]:
            site.config.from_prefixed_env()
            return wsgi(request)
        case ["http", name]:
            return str(clients.CASES[name](upstream()))
        case ["https", name]:
            return str(clients.CASES[name](os.environ["UPSTREAM_TLS"]))
        case ["header", name]:
            return request.header_values(name)
        case ["pass", name]:
            return fetch(f"{upstream()}/header/{name}", headers=request.headers)
        case ["value", name]:
            return str(VALUES[name]())
        case ["cookies"]:
            return "ok", {"set-cookie": ["tea=1", "cup=2"]}
        case ["relay", name]:
            return fetch(f"{upstream()}/{name}")
        case ["forward", name]:
            return fetch(f"{upstream()}/{name}", request.method, dict(request.headers), request.body)
        case ["send", name]:
            return "ok", HEADERS[name]
        case ["bytes", size]:
            return bytes(int(size))
        case ["parts", *_]:
            return [request.method, request.scheme, request.host, request.path, request.query_string, request.header("x-tea")]
        case ["steps"]:
            return str(starlette_site.steps.get())
        case ["keep-alive"]:
            return "ok", {"Connection": "keep-alive"}
        case ["echo"]:
            return Response(request.chunks())
        case ["form"]:
            return request.form.get("tea", "(absent)")
        case ["name", name]:
            return name
        case ["drip"]:
            return drip()


def http(request):
    if request.path == "/boom":
        raise ValueError("no more tea")
    if request.path == "/flask/too-big":
        return wsgi(request)
    if request.path.startswith("/asgi/"):
        return asgi(request)
    try:
        return route(request)
    except Exception as error:
        return f"{type(error).__name__}: {error}", 500
