"""One node takes an order. Another node counts it and calls a webhook. Every open page shows the result."""

import os
import random

import numax
from numax import Counter, Counters, HttpError, Json, Map, Request

PRICES = {"espresso": 3, "latte": 5, "tea": 4}
KEPT_ORDERS = 20

orders = Map("dashboard:orders")


def http(request: Request) -> object:
    match request.route:
        case ["POST", "orders", product]:
            return {"id": place_order(product)}, 201
        case ["GET", "feed"]:
            # Step 3: the node streams these values to the page.
            numax.follow(orders)
            numax.follow(Counters("dashboard:"))
            return None
        case ["GET", "status"]:
            return {"node": numax.info.node()}
    raise HttpError(404, "Not found.")


def place_order(product: str) -> str:
    """Step 1: writes the order and assigns it to one node, so that it is counted only once."""
    if product not in PRICES:
        raise HttpError(404, f"Unknown product. Choose one of: {', '.join(PRICES)}.")
    here = numax.info.node()
    worker = random.choice([peer.id for peer in numax.peers() if peer.state == "alive"] or [here])
    order_id = numax.id()
    orders.set(order_id, Json({"id": order_id, "product": product, "origin": here, "worker": worker, "state": "placed"}))
    return order_id


def assigned_orders(*states: str) -> list[dict[str, str]]:
    """Returns this node's orders that are in one of the states, oldest first."""
    here = numax.info.node()
    return [order for _, value in orders if (order := value.json())["worker"] == here and order["state"] in states]


def process_orders() -> None:
    """Step 2: counts new orders. The counters and the order's new state are committed together."""
    url = os.environ.get("WEBHOOK_URL")
    for order in numax.in_turns(assigned_orders("placed")):
        Counter(f"dashboard:sold:{order['product']}").increment()
        Counter("dashboard:revenue").increment(PRICES[order["product"]])
        orders.set(order["id"], Json(order | {"state": "sending" if url else "counted"}))
    if url:
        call_webhook(url)
    for order in assigned_orders("counted", "delivered")[:-KEPT_ORDERS]:
        orders.remove(order["id"])


def call_webhook(url: str) -> None:
    """Step 4: posts each counted order. After a failure, the remaining orders wait for the next run."""
    for order in assigned_orders("sending"):
        headers = {"content-type": "application/json", "idempotency-key": order["id"]}
        try:
            status = numax.fetch(url, "POST", headers, Json(order), timeout=3).status
        except numax.NumaxError as error:
            print(f"The webhook failed and will be retried: {error}")
            return
        if status >= 300:
            print(f"The webhook returned {status} and will be retried.")
            return
        Counter("dashboard:webhooks").increment()
        orders.set(order["id"], Json(order | {"state": "delivered"}))


numax.watch(orders, lambda _changes: process_orders())
# The timer retries the webhook, and finds orders that arrived while the module was stopped.
numax.every(5, process_orders)
