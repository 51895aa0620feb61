"""Makes the calls that it is told, in one turn: see the README beside this folder."""

from calls import play
from numax import Doc, Maps, Request, Response, Set, follow, live


def hold(path: str) -> Response:
    if "ada" in Set("banned"):
        return Response("banned", 403)
    live.recheck(Set("banned"), "ada")
    if path == "/live/doc":
        live.edit(Doc("paper"), write=True, name="Ada")
    else:
        follow(Maps("live:"))
        live.listen("chat.*", send=True)
    return Response()


def http(request: Request):
    if request.method == "GET" and request.path.startswith("/live/"):
        return hold(request.path)
    return play(request.json()) if request.method == "POST" else "python\n"
