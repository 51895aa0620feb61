"""FastAPI on Pydantic 1. The policy grants no clock."""

from typing import Annotated

import numax
from fastapi import Depends, FastAPI, HTTPException, Request
from pydantic import BaseModel

app = FastAPI()


class Tea(BaseModel):
    name: str
    price: int


def discount():
    yield 1


@app.post("/teas/{count}")
def order(count: int, tea: Tea, off: Annotated[int, Depends(discount)]) -> Tea:
    return Tea(name=tea.name, price=count * tea.price - off)


@app.post("/book")
async def book(request: Request) -> int:
    guest = (await request.body()).decode()
    if not numax.turn.once(guest):
        return -1
    if "full" in request.query_params:
        raise HTTPException(409, "sold out")
    numax.turn.lock("seats")
    print("booking for", guest, flush=True)
    taken: int = numax.sql("SELECT count(*) AS taken FROM seats")[0]["taken"]
    numax.Map(f"cases:seat:{taken}")["guest"] = guest
    return taken


http = numax.asgi(app)
