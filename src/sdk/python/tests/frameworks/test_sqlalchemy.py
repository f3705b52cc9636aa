"""A transaction of SQLAlchemy around the decorator."""

import asyncio
import contextlib
import contextvars
import os
import sqlite3
import subprocess
import sys
from pathlib import Path

import ledger
import pytest
from sqlalchemy import create_engine, event, func, select, text
from sqlalchemy.exc import IntegrityError
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

import hapax


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "accounts"
    id: Mapped[int] = mapped_column(primary_key=True)
    cents: Mapped[int]


@pytest.fixture
def engine(tmp_path):
    with contextlib.closing(sqlite3.connect(tmp_path / "db")) as database:
        database.executescript(";".join([*ledger.SCHEMA, "CREATE TABLE accounts (id INTEGER PRIMARY KEY, cents)",
                                         "INSERT INTO accounts VALUES (1, 0), (2, 7)"]))
    engine = create_engine(f"sqlite:///{tmp_path}/db")
    event.listen(engine, "connect", lambda connection, _: connection.execute("PRAGMA foreign_keys = ON"))
    yield engine
    engine.dispose()


def once(work):
    return hapax.idempotent("credit", key=lambda *_: "k", request=lambda *_: 1, wait_ms=0)(work)


def total(engine):
    with Session(engine) as session:
        return session.scalar(select(func.sum(Account.cents)))


CHANGES = {
    "statement": lambda session: session.execute(text("UPDATE accounts SET cents = 5 WHERE id = 1")) and None,
    "added": lambda session: session.add(Account(cents=5)),
    "changed": lambda session: setattr(session.get(Account, 1), "cents", 5),
    "deleted": lambda session: session.delete(session.get(Account, 2)),
}


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize("end", ["commit", "rollback", "close", "savepoint"])
def test_a_success_is_recorded_only_with_its_rows(engine, states, change, end):
    with Session(engine) as session:
        savepoint = session.begin_nested() if end == "savepoint" else None
        once(CHANGES[change])(session)
        assert states() == ["claimed"]
        if savepoint:
            savepoint.rollback()
        getattr(session, "commit" if savepoint else end)()
    assert (total(engine) != 7, states()) == ((True, ["completed"]) if end == "commit" else (False, ["in_doubt"]))


@pytest.mark.parametrize(("statement", "state"), [(ledger.CREDIT, "completed"), (ledger.BAD_CREDIT, "in_doubt")])
def test_a_connections_commit_may_fail(engine, states, statement, state):
    with contextlib.suppress(IntegrityError), engine.begin() as connection:
        once(lambda: connection.execute(text(statement)).rowcount)()
    assert states() == [state]


def test_another_request_in_the_same_pooled_thread_gets_no_uncommitted_success(engine):
    with Session(engine) as first, Session(engine) as second:
        contextvars.copy_context().run(once(CHANGES["added"]), first)
        with pytest.raises(hapax.InFlight):
            contextvars.copy_context().run(once(CHANGES["added"]), second)


def test_what_the_work_reads_or_ends_itself_is_not_followed(engine, states):
    def work(session):
        session.add(Account(cents=100))
        session.rollback()
        session.add(Account(cents=5))
        session.commit()
        return session.get(Account, 2).cents

    with Session(engine) as session:
        assert (once(work)(session), states()) == (7, ["completed"])
    assert total(engine) == 12


@pytest.mark.parametrize(("end", "cents", "state"), [("commit", 12, "completed"), ("rollback", 7, "in_doubt")])
def test_an_asynchronous_session(engine, states, end, cents, state):
    async def credit(session):
        session.add(Account(cents=5))
        await session.flush()

    async def scenario():
        database = create_async_engine(engine.url.set(drivername="sqlite+aiosqlite"))
        async with AsyncSession(database) as session:
            await once(credit)(session)
            await getattr(session, end)()
        await database.dispose()

    asyncio.run(scenario())
    assert (total(engine), states()) == (cents, [state])


WITHOUT_GREENLET = """
import sys, uuid
sys.modules["greenlet"] = None
import hapax, sqlalchemy

key = str(uuid.uuid4())
with sqlalchemy.create_engine("sqlite://").connect() as connection:
    @hapax.idempotent("credit", key=lambda cents: key, wait_ms=0)
    def credit(cents):
        connection.exec_driver_sql("CREATE TABLE credits AS SELECT 1")
        print("credited")
        return cents

    credit(5)
    connection.commit()
    print(credit(5))
"""


def test_a_commit_is_recorded_without_the_optional_package_greenlet():
    ran = subprocess.run([sys.executable, "-c", WITHOUT_GREENLET], capture_output=True, text=True, timeout=60, check=False,
                         env={**os.environ, "PYTHONPATH": str(Path(hapax.__file__).parents[1])})
    assert ran.stdout == "credited\n5\n", ran.stderr
