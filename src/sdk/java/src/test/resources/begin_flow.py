"""Leaves two flows unfinished for Java's worker, and prints the key of the open step: `begin_flow.py SQLITE_FILE`."""

import contextlib
import dataclasses
import sqlite3
import sys

import hapax
from hapax._flows import journal


@dataclasses.dataclass
class Order:
    id: str
    cents: int


class Sqlite:
    """Stands in for the SDK's adapters, each of which needs a library."""

    is_async, dialect = False, "sqlite"

    def __init__(self, dies_after_commit):
        self.handle, self._dies = sqlite3.connect(sys.argv[1]), dies_after_commit

    @contextlib.contextmanager
    def transaction(self, wait):
        with self.handle:
            yield self
        if self._dies:
            raise SystemExit

    def execute(self, statement, values=()):
        cursor = self.handle.execute(statement, values)
        return cursor.fetchall(), cursor.rowcount

    def flush(self):
        pass


def book(db, order):
    db.execute("INSERT INTO ledger VALUES (?, 1)", (f"python {order.id}",))
    return Order("row", order.cents)


def charge(key):
    print(key)
    raise TimeoutError


@hapax.flow("pay", key=lambda order: order.id)
def pay(order: Order, run):
    run.transaction("row", Sqlite(dies_after_commit=order.id == "a"), lambda db: book(db, order))
    run.step("psp", charge, repeat_within="1h")


journal.database_of = lambda database: database
with contextlib.suppress(SystemExit):
    pay(Order("a", 5))
with contextlib.suppress(hapax.InFlight):
    pay(Order("b", 6))
