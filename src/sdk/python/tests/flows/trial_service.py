"""The service of the trial: it writes a row, charges, books the ledger and sends an e-mail."""

import contextlib
import os

import requests
from fastapi import FastAPI
from fastapi.responses import JSONResponse
from pydantic import BaseModel
from sqlalchemy import create_engine, text
from sqlalchemy.orm import sessionmaker

import hapax
from hapax.asgi import IdempotencyMiddleware

WORLD = os.environ["WORLD"]
Session = sessionmaker(create_engine(os.environ["DATABASE"]))


class Order(BaseModel):
    id: str
    amount: int


class CardError(Exception):
    pass


def insert(db, name, amount):
    db.execute(text("INSERT INTO ledger VALUES (:name, :amount)"), {"name": name, "amount": amount})


def call_provider(order, key):
    response = requests.post(f"{WORLD}/charges", json={"order": order.id, "key": key, "amount": order.amount}, timeout=1)
    if response.status_code == 402:
        raise CardError
    response.raise_for_status()
    return response.json()


def send(order):
    requests.post(f"{WORLD}/mails", json={"order": order.id}, timeout=60).raise_for_status()


@hapax.flow("pay", lease_ms=3000)
def charge(order: Order, run: hapax.Run):
    run.transaction("row", Session, lambda db: insert(db, f"row {order.id}", 0))
    paid = run.step("psp", lambda key: call_provider(order, key), repeat_within="23h", rejected=CardError)
    run.transaction("book", Session, lambda db: insert(db, f"charge {order.id}", order.amount))
    run.step("mail", lambda key: send(order))
    return paid


@contextlib.asynccontextmanager
async def lifespan(_):
    async with hapax.Worker([charge]):
        yield


app = FastAPI(lifespan=lifespan)
app.add_middleware(IdempotencyMiddleware, caller=hapax.ONE_CALLER, operation="request", only_flows=True)
app.add_exception_handler(hapax.Rejected, lambda *_: JSONResponse("declined", 402))


@app.post("/orders", status_code=201)
def order(order: Order):
    return charge(order)
