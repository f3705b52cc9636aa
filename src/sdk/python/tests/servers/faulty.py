"""What the faulty shops of src/sdk/README.md share: their options, their database, and the steps of an order."""

import contextlib
import json
import os
import sqlite3
from urllib.request import Request

from script import OPENER

import hapax

DATABASE = os.path.join(os.environ["TMPDIR"], "orders.sqlite3")
BUSY_TIMEOUT_S = 60
PATHS = ["/orders", "/timed/orders"]
PLACES = ["before", "after", "commit", "hook", "stream-before", "stream-after", "answered"]
OPTIONS = {"caller": hapax.ONE_CALLER}
EVENTS = "text/event-stream"
SCHEMA = """PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS customers (id PRIMARY KEY);
    CREATE TABLE IF NOT EXISTS orders (name, customer REFERENCES customers DEFERRABLE INITIALLY DEFERRED)"""


class Handled(Exception):
    """The application's error handler gives it this status."""

    def __init__(self, answer):
        self.answer = answer


class Returned(Handled):
    """The handler returns this status itself."""


def connect():
    connection = sqlite3.connect(DATABASE, timeout=BUSY_TIMEOUT_S, check_same_thread=False)
    connection.executescript("PRAGMA foreign_keys = ON; PRAGMA synchronous = OFF")
    return connection


def rows(name):
    with contextlib.closing(connect()) as connection:
        return {"rows": connection.execute("SELECT count(*) FROM orders WHERE name = ?", [name]).fetchone()[0]}


def post(url, body, timeout=None):
    with OPENER.open(Request(url, json.dumps(body).encode(), {"Content-Type": "application/json"}), timeout=timeout) as response:
        return json.load(response)


class Order:
    """One request. `execute` runs a statement in its transaction."""

    def __init__(self, name, path, run=None, execute=None):
        self.name, self.run, self.execute = name, run, execute
        self.timeout = 1 if path.startswith("/timed") else None

    def at(self, place):
        try:
            told = post(f"{os.environ['SCRIPT']}/at", {"order": self.name, "place": place}, self.timeout)
        except TimeoutError:
            raise Handled(503) from None
        if told.get("mark"):
            self.run.mark()
        if told.get("violate"):
            self.execute("INSERT INTO orders VALUES (NULL, 'nobody')")
        if "status" in told:
            raise (Handled if told.get("raise") else Returned)(told["status"])
        if told.get("raise"):
            raise RuntimeError("as instructed")

    def charge(self):
        post(f"{os.environ['BANK']}/charges", {"order": self.name})
        self.execute(f"INSERT INTO orders VALUES (CAST(x'{self.name.encode().hex()}' AS TEXT), NULL)")

    def place(self):
        """The handler; returns its status."""
        try:
            self.at("before")
            self.charge()
            self.at("after")
        except Returned as returned:
            return returned.answer
        return 201

    def status_after(self, place):
        """For a hook, which no error handler covers: the status that replaces the handler's, if any."""
        try:
            self.at(place)
        except Handled as error:
            return error.answer
        return None

    def place_in_stream(self):
        self.at("stream-before")
        self.charge()
        self.at("stream-after")

    def events(self):
        """A stream outlives the transaction of its request, so it has its own."""
        yield b"data: start\n\n"
        with contextlib.closing(connect()) as connection, connection:
            self.execute = connection.execute
            self.place_in_stream()
        yield b"data: paid\n\n"


with contextlib.closing(connect()) as first:
    first.executescript(SCHEMA)
