"""Makes the calls that it is told, in one turn: see the README beside this folder."""

from calls import play
from numax import Blob, Doc, Maps, Request, Response, Set, follow, live, sql


def hold(path: str) -> Response:
    if "ada" in Set("banned"):
        return Response("banned", 403)
    live.recheck(Set("banned"), "ada")
    if path == "/live/doc":
        live.edit(Doc("paper"), write=True, name="Ada")
    else:
        follow(Maps("live:"))
        live.listen_pattern("chat.*", send=True)
    return Response()


def file(request: Request, blob: Blob) -> Response:
    if request.query("stream", bool):
        return Response(blob.chunks())
    if request.method != "PUT":
        return blob.response(inline=request.query("inline", bool, False))
    return Response(str(blob.put(request.chunks(), request.header("content-type")).size))


def http(request: Request):
    if request.path.startswith("/blob/"):
        return file(request, Blob(request.path.removeprefix("/blob/")))
    if request.path == "/live/sql":
        follow(sql.live(request.query("q")), key=request.query("key"))
        return Response()
    if request.method == "GET" and request.path.startswith("/live/"):
        return hold(request.path)
    return play(request.json()) if request.method == "POST" else "python\n"
