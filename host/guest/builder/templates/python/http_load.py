"""Load for `numax chaos -- python3 load.py`, which runs this script again and again."""

import os
from urllib.request import ProxyHandler, Request, build_opener

URL = os.environ.get("NUMAX_URL", "http://127.0.0.1:8080")
client = build_opener(ProxyHandler({}))  # ignores http_proxy


def send(method: str, item: str) -> None:
    """Raises an exception unless the request succeeds."""
    with client.open(Request(f"{URL}/items/{item}", method=method), timeout=5) as response:
        response.read()


if __name__ == "__main__":
    for item in ["tea", "milk", "bread"]:
        send("DELETE", item)
        send("PUT", item)
        send("PUT", item.upper())
