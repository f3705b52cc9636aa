import os

import bank
from celery import Celery

from hapax import NothingHappened
from hapax.celery import idempotent_task

REDIS = os.environ.get("REDIS", "redis://127.0.0.1:6379")
app = Celery("shop", broker=REDIS, backend=REDIS)


def ask_bank(merchant, order, doubt):
    if found := bank.find(order["order"]):
        return found
    raise NothingHappened()


@app.task
@idempotent_task("payments.charge", key=lambda merchant, order: f"{merchant}/{order['order']}",
                 lease_ms=10_000, recover=ask_bank, recover_after=bank.SETTLED_AFTER)
def charge(merchant, order):
    return bank.charge(order["order"], order["amount"])
