"""An app of Spin's Python SDK 3, which uses WASI 0.2."""

from spin_sdk import http, key_value, redis
from spin_sdk.wit.imports import spin_sqlite_sqlite as sqlite


class IncomingHandler(http.IncomingHandler):
    def handle_request(self, request):
        if request.uri == "/":
            return http.Response(200, {"content-type": "text/plain"}, b"Hello from Python!")
        if request.uri == "/redis":
            redis.open("")
        if request.uri == "/sqlite":
            found = sqlite.Connection.open("default").execute("INSERT INTO notes (text) VALUES ('jam') RETURNING text", [])
            return http.Response(200, {}, found.rows[0].values[0].value.encode())
        with key_value.open_default() as store:
            if request.method == "POST":
                store.set(request.uri, request.body)
            return http.Response(200, {}, store.get(request.uri))
