"""A database whose commit can fail."""

import sqlite3

SCHEMA = ["CREATE TABLE customers (id PRIMARY KEY)",
          "CREATE TABLE credits (customer REFERENCES customers DEFERRABLE INITIALLY DEFERRED)"]
CREDIT = "INSERT INTO credits VALUES (NULL)"
#: The commit fails on this row.
BAD_CREDIT = "INSERT INTO credits VALUES ('nobody')"
HOOK = {"webhook": "github", "on_failure": "retry", "operation": "hooks", "key_from": "header:idempotency-key",
        "verify": lambda request, body: True}


def connect():
    connection = sqlite3.connect(":memory:", check_same_thread=False)
    connection.executescript(";".join(["PRAGMA foreign_keys = ON", *SCHEMA]))
    return connection
