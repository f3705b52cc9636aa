"""The server that makes the orders of the matrix fail, and keeps the rows of shops without a database of their own."""

import sqlite3
import threading
from dataclasses import dataclass, field
from typing import Any

from .json_http import RESPONSE_TIMEOUT_S, json_handler
from .matrix_cells import INTERRUPTIONS, Cell
from .script import Json

_SCHEMA = """PRAGMA foreign_keys = ON; CREATE TABLE customers (id PRIMARY KEY);
    CREATE TABLE orders (customer REFERENCES customers DEFERRABLE INITIALLY DEFERRED)"""


def _database() -> sqlite3.Connection:
    connection = sqlite3.connect(":memory:", check_same_thread=False)
    connection.executescript(_SCHEMA)
    return connection


@dataclass
class Order:
    """Its first run fails as its cell says. Later runs do not."""

    name: str
    cell: Cell
    runs: int = 0
    rows: int = 0
    arrived: threading.Event = field(default_factory=threading.Event)
    go_on: threading.Event = field(default_factory=threading.Event)
    database: sqlite3.Connection = field(default_factory=_database)


class MatrixScript:
    def __init__(self) -> None:
        self.orders: dict[str, Order] = {}
        self.handler = json_handler(self._answer)

    def _answer(self, path: str, body: Any) -> tuple[int, object]:
        if body is None:
            return 200, {"rows": self.orders[path.removeprefix("/rows/")].rows}
        order = self.orders[body["order"]]
        if path == "/at":
            return 200, self._instruct(order, body["place"])

        if path == "/insert":
            order.database.rollback()
            order.database.execute("INSERT INTO orders VALUES (NULL)")
            return 200, {}
        try:
            if body.get("violate"):
                order.database.execute("INSERT INTO orders VALUES ('nobody')")
            order.database.commit()
        except sqlite3.IntegrityError as error:
            order.database.rollback()
            return 500, {"error": str(error)}
        [(order.rows,)] = order.database.execute("SELECT count(*) FROM orders")
        return 200, {}

    @staticmethod
    def _instruct(order: Order, place: str) -> Json:
        order.runs += place in ("before", "stream-before")
        if order.runs != 1 or place != order.cell.place or order.arrived.is_set():
            return {}

        order.arrived.set()
        if order.cell.how in INTERRUPTIONS:
            order.go_on.wait(RESPONSE_TIMEOUT_S)
        return order.cell.instruction
