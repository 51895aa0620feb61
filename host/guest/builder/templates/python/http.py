"""A shopping list that every node of the cluster shares. Its page is public/index.html."""

from numax import HttpError, Request, Set, follow

items = Set("my-app:items")


def http(request: Request):
    match request.route:
        case ["GET", "feed"]:
            follow(items)  # the node keeps the connection and streams each change
            return None
        case ["GET", "items"]:
            pass
        case ["PUT", "items", item]:
            items.add(item.lower())
        case ["DELETE", "items", item]:
            items.remove(item.lower())
        case _:
            raise HttpError(404, "no such thing here")
    return list(items)
