"""What the documentation shows of everything but counting visits."""

import os

from numax import Counter, HttpError, Json, List, Map, PnCounter, Register, Request, Response, every, follow, publish, turn, watch
from numax import cron, on_peer, subscribe

heard = []
todos = Map("todos")  # id → {"title": …, "done": …}


def http(request: Request):
    match request.route:
        case ["GET", "todos"]:
            return {key: todo.json() for key, todo in todos}
        case ["PUT", "todos", key]:
            todos.set(key, Json(request.json()))
        case ["GET", "events"]:
            follow(todos)
        case ["POST", "transfer"]:
            transfer(**request.json())
        case ["POST", "stock", key]:
            PnCounter(key).increment(10)
        case ["GET"]:
            return os.environ["GREETING"]
        case ["GET", "export"]:
            return (f"{key} {todo.text()}\n" for key, todo in todos)
        case ["POST", "fail", how]:
            return fail(how)
        case ["POST", "echo"]:
            return request.chunks()
        case ["POST", "break"]:
            return map(fail, ["error"])
        case ["POST", "order"]:
            publish("orders.new", Json({"item": "tea"}))
            return Response(status=request.query("status", int, 200))
        case ["GET", "cookie"]:
            return Response(request.cookie("name"), headers={"x-agent": request.header("User-Agent")})
        case _:
            raise HttpError(404, "no such thing here")


def transfer(source: str, target: str, amount: int):
    turn.lock_here(source)
    PnCounter(source).decrement(amount)
    PnCounter(target).increment(amount)
    if PnCounter(source).get() < 0:
        raise HttpError(409, "not enough")  # takes both back


def fail(how: str):
    Counter("tries").increment()
    if how == "error":
        raise KeyError("as told")
    if how == "object":
        Register("a").set({"not": "bytes"})
    return how, int(how), {"x-how": how}


def tick():
    heard.append("tick")
    Counter("ticks").increment()


def changed(changes):
    heard.extend(f"{c.key} {','.join(c.entries)} {'there' if c.remote else 'here'}" for c in changes)


every(30, tick)
cron("0 6 * * *", lambda: heard.append("morning"))
watch(todos, changed)
subscribe("orders.>", lambda message: heard.append(f"{message.topic} {message.payload.json()['item']}"))
on_peer(lambda peer: heard.append(peer.state))


def init():
    List("log").insert("last", "begin")


def shutdown():
    List("log").insert("last", "end")


def run():  # in memory only
    List("log").insert("last", "run")  # in memory only
