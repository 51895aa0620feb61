"""Load for `numax chaos -- python3 load.py`, which runs this script again and again: 6 guests want the 3 seats of a new event."""

import json
import os
import uuid
from concurrent.futures import ThreadPoolExecutor
from urllib.error import HTTPError
from urllib.request import ProxyHandler, Request, build_opener

URL = os.environ.get("NUMAX_URL", "http://127.0.0.1:8080")
client = build_opener(ProxyHandler({}))  # ignores http_proxy


def send(method: str, path: str, body: str = "") -> None:
    try:
        with client.open(Request(URL + path, body.encode(), method=method), timeout=5) as response:
            response.read()
    except HTTPError as error:
        # 404: this node does not have the new event yet. 409: sold out, or a repeated request.
        if error.code not in (404, 409):
            raise


if __name__ == "__main__":
    name = uuid.uuid4().hex
    send("POST", "/events", json.dumps({"name": name, "seats": 3}))
    with ThreadPoolExecutor(6) as threads:
        list(threads.map(lambda guest: send("PUT", f"/events/{name}/bookings/{guest}"), ["ada", "bob", "eve", "kim", "max", "zoe"]))
    send("POST", f"/events/{name}/comments", "See you there")
