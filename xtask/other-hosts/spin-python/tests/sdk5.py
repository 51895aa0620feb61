"""An app of Spin's Python SDK 5, which uses WASI 0.3."""

from spin_sdk import http, key_value, redis, sqlite


class HttpHandler(http.Handler):
    async def handle_request(self, request):
        if request.uri == "/":
            return http.Response(200, {"content-type": "text/plain"}, b"Hello from Python!")
        if request.uri == "/redis":
            await redis.open("")
        if request.uri == "/sqlite":
            connection = await sqlite.Connection.open_default()
            await connection.execute("BEGIN", [])
            _, rows, _ = await connection.execute("INSERT INTO notes (text) VALUES (?) RETURNING text", [sqlite.Value_Text("jam")])
            [row] = await rows.read(1)
            await connection.execute("COMMIT", [])
            return http.Response(200, {}, row.values[0].value.encode() * await connection.changes())
        with await key_value.open_default() as store:
            if request.method == "POST":
                await store.set(request.uri, request.body)
            return http.Response(200, {}, await store.get(request.uri))
