"""The flow of python_test.go in Python: `python_flow.py SQLITE_FILE begin|finish`.

`begin` dies right after the commit of its transaction, before the node hears of it. Both print the key of the step psp."""

import dataclasses
import os
import sys
import threading

import sqlalchemy

import hapax

path, task = sys.argv[1:]
engine = sqlalchemy.create_engine(f"sqlite:///{path}")
finished = threading.Event()


@dataclasses.dataclass
class Order:
    id: str


def book(db):
    db.execute(sqlalchemy.text("INSERT INTO ledger VALUES ('python')"))
    return "pythön"


@hapax.flow("pay", key=lambda order, amount: order.id, lease_ms=60_000)
def pay(order: Order, amount: int, run: hapax.Run):
    print(psp := run.step("psp", lambda key: key), flush=True)
    booked = run.transaction("book", engine, book)
    if task == "begin":
        os._exit(0)
    finished.set()
    return [amount, psp, booked]


if task == "begin":
    pay(Order("k"), 5)
else:
    with hapax.Worker([pay]):
        finished.wait(60)
