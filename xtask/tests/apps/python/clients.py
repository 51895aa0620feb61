"""The HTTP clients. Each case gets the origin of the upstream server."""

import asyncio
import getpass
import http.client
import os
import platform
import smtplib
import socket
import ssl
from pathlib import Path
from urllib.request import Request, urlopen

import httpx
import requests


def unlisted(origin):
    """The same server under a name that the policy does not list."""
    return origin.replace("127.0.0.1", "localhost")


def session(origin):
    with requests.Session() as client:
        client.get(f"{origin}/cookies")
        return sorted(client.get(f"{origin}/header/cookie").text.split("; "))


def twice(origin):
    kind = http.client.HTTPSConnection if origin.startswith("https") else http.client.HTTPConnection
    connection, methods = kind(origin.partition("//")[2]), []
    for method in ("PUT", "DELETE"):
        connection.request(method, "/method")
        methods.append(connection.getresponse().read().decode())
    return methods


def first_chunk(origin):
    with httpx.stream("GET", f"{origin}/stall", timeout=60) as response:
        return next(response.iter_text())


async def concurrent(origin):
    """The first request only ends once the second has been sent."""
    async with httpx.AsyncClient(base_url=origin, timeout=60) as client:
        return [response.text for response in await asyncio.gather(client.get("/held"), client.get("/release"))]


async def cancelled(origin):
    async with httpx.AsyncClient(timeout=60) as client:
        await asyncio.wait_for(client.get(f"{origin}/slow"), 0.1)


def framing(origin):
    """requests names a length of 0 itself."""
    responses = [urlopen(Request(f"{origin}/framing", method=method)).read().decode() for method in ("GET", "DELETE", "OPTIONS", "PUT")]
    return [*responses, requests.delete(f"{origin}/framing").text]


def home(_):
    settings = Path("~/.config/tea.ini").expanduser()
    existed = settings.exists()
    settings.parent.mkdir(parents=True)
    settings.write_text("green")
    return existed, (Path.home() / ".config/tea.ini").read_text(), os.path.expanduser(b"~numax/a"), os.path.expanduser("~other/a")


CASES = {
    "home": home,
    "names": lambda _: (socket.gethostname(), socket.getfqdn(), platform.node(), getpass.getuser(), smtplib.SMTP().local_hostname),
    "platform": lambda _: (platform.python_version(), platform.system(), platform.release(), platform.machine()),
    "framing": framing,
    "urllib": lambda up: urlopen(f"{up}/moved").read(),
    "urllib-post": lambda up: urlopen(f"{up}/echo", iter([b"green0\r\n", b"tea"])).read().split(),
    "urllib-denied": lambda up: urlopen(unlisted(up)),
    "urllib-timeout": lambda up: urlopen(f"{up}/slow", timeout=0.2),
    "urllib-own-ca": lambda up: urlopen(up, context=ssl.create_default_context(cadata="mine")),
    "http-client": twice,
    "requests-json": lambda up: requests.post(f"{up}/echo", json={"tea": "grün"}).json(),
    "requests-gzip": lambda up: requests.get(f"{up}/gzip").text,
    "requests-head": lambda up: requests.head(f"{up}/big").headers["Content-Length"],
    "requests-big": lambda up: requests.put(f"{up}/count", requests.get(f"{up}/big", stream=True).iter_content(65536)).text,
    "requests-session": session,
    "requests-redirect-denied": lambda up: requests.get(f"{up}/redirect/302", {"to": unlisted(up)}),
    "requests-timeout": lambda up: requests.get(f"{up}/slow", timeout=(20, 0.2)),
    "requests-stream": lambda up: next(requests.get(f"{up}/stall", stream=True).iter_content(5)),
    "requests-certificate": lambda up: requests.get(up, cert=__file__),
    "httpx": lambda up: httpx.get(f"{up}/redirect/307?to=/gzip", follow_redirects=True, timeout=60).text,
    "httpx-repeated": lambda up: httpx.get(f"{up}/repeated", timeout=60).headers.get_list("x-tea"),
    "httpx-stream": first_chunk,
    "httpx-timeout": lambda up: httpx.get(f"{up}/stall", timeout=httpx.Timeout(20, read=0.3)),
    "httpx-denied": lambda up: httpx.get(unlisted(up)),
    "httpx-concurrent": lambda up: asyncio.run(concurrent(up)),
    "httpx-cancelled": lambda up: asyncio.run(cancelled(up)),
}
