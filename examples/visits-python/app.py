"""Counts visits, in a counter and a set that every node of the cluster shares."""

from numax import Counter, HttpError, Request, Set

visits = Counter("demo:visits")
languages = Set("demo:languages")


def http(request: Request):
    match request.route:
        case ["GET"]:
            pass
        case ["POST", "visits"]:
            by = request.query("by", int, 1)
            if by < 0:
                raise HttpError(400, "by must be 0 or more")
            visits.increment(by)
            languages.add("python")
        case ["PUT", "languages", name]:
            languages.add(name)
        case ["DELETE", "languages", name]:
            languages.remove(name)
        case _:
            raise HttpError(404, "no such thing here")
    return {"languages": list(languages), "visits": visits.get()}
