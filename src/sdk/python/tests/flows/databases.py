"""The three databases, each with `hapax_steps` and a ledger."""

import contextlib
import functools
import os
import subprocess
import tempfile

import sqlalchemy
from sqlalchemy import URL, NullPool, make_url, text

_directory = tempfile.TemporaryDirectory()
_given = make_url(os.environ["POSTGRESQL"].removeprefix("jdbc:"))
POSTGRESQL = _given.set(drivername="postgresql+psycopg", username="test", query={})
MARIADB = make_url(os.environ["MARIADB"]).set(drivername="mysql+pymysql")
SQLITE = URL.create("sqlite", database=f"{_directory.name}/shop.db")
URLS = {"postgres": POSTGRESQL, "mysql": MARIADB, "sqlite": SQLITE}
CONNINFO = POSTGRESQL.set(drivername="postgresql").render_as_string()


def sql(dialect, statement, **values):
    """Runs it in a connection of its own, and returns its rows."""
    with contextlib.closing(sqlalchemy.create_engine(URLS[dialect], poolclass=NullPool).connect()) as connection:
        result = connection.execute(text(statement), values)
        rows = [tuple(row) for row in result] if result.returns_rows else None
        connection.commit()
        return rows


@functools.cache
def _table(dialect):
    return subprocess.check_output([os.environ["HAPAX_PROGRAM"], "sql", dialect], text=True).split(";")[:-1]


def reset(dialect):
    ledger = "CREATE TABLE ledger (name VARCHAR(64), amount INTEGER CHECK (amount >= 0))"
    for statement in ["DROP TABLE IF EXISTS hapax_steps", "DROP TABLE IF EXISTS ledger", ledger, *_table(dialect)]:
        sql(dialect, statement)


def booked(dialect):
    return sorted(name for (name,) in sql(dialect, "SELECT name FROM ledger"))
