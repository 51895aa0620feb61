"""FastAPI on Pydantic 1. The policy grants no clock."""

from typing import Annotated

import numax
from fastapi import Depends, FastAPI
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


http = numax.asgi(app)
