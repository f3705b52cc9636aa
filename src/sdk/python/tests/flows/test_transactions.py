"""Each adapter with its real driver and server."""

import asyncio
import contextlib
import socket
import threading
from dataclasses import dataclass
from typing import Any

import psycopg
import psycopg_pool
import pytest
import sqlalchemy
from databases import CONNINFO, POSTGRESQL, URLS, booked, reset, sql
from django.db import connections, transaction
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, sessionmaker
from support import Declined, Frozen, end_lease, fails, record

import hapax
from hapax.testing import crash_everywhere


@dataclass
class Adapter:
    dialect: str
    database: Any
    execute: Any

    def book(self, db, name, amount=1):
        self.execute(db, f"INSERT INTO ledger VALUES ('{name}', {amount})")
        return name


def with_sqlalchemy(db, statement):
    return db.execute(sqlalchemy.text(statement))


def with_cursor(db, statement):
    with db.cursor() as cursor:
        cursor.execute(statement)


@pytest.fixture(params=["pool-postgres", *(f"{kind}-{it}" for kind in ("session", "serializable", "django") for it in URLS)])
def adapter(request):
    kind, dialect = request.param.split("-")
    reset(dialect)
    if kind == "django":
        yield Adapter(dialect, "default" if dialect == "sqlite" else dialect, with_cursor)
        connections.close_all()
    elif kind == "pool":
        with psycopg_pool.ConnectionPool(CONNINFO, min_size=2) as pool:
            yield Adapter(dialect, pool, with_cursor)
    else:
        engine = sqlalchemy.create_engine(URLS[dialect], **({"isolation_level": "SERIALIZABLE"} if kind == "serializable" else {}))
        yield Adapter(dialect, sessionmaker(engine) if kind == "session" else engine, with_sqlalchemy)
        engine.dispose()


def pay(function):
    return hapax.flow("pay", key=lambda key, *_: key, wait_ms=0)(function)


def test_a_crash_anywhere_books_once(adapter):
    keys = []

    @pay
    def flow(key, run):
        return [run.transaction(name, adapter.database, lambda db, name=name: adapter.book(db, key + name)) for name in "ab"]

    def call():
        keys.append(f"{len(keys):02}")
        flow(keys[-1])

    def check(crash):
        assert crash.step_in_doubt is None and flow(keys[-1]) == [keys[-1] + "a", keys[-1] + "b"]
        assert booked(adapter.dialect) == [key + name for key in keys for name in "ab"]

    places = [crash.place for crash in crash_everywhere(flow, call, check)]
    assert places.count("before the commit") == 2 and "after b" in places


@pytest.mark.parametrize("successor", ["books", "is refused"])
def test_a_holder_that_wakes_after_its_successor_commits_nothing(client, adapter, monkeypatch, successor):
    """F5 and F6."""
    frozen, refuse = Frozen(), fails(Declined(), times=successor != "books")
    monkeypatch.setattr("hapax._flows.crash_points.reach", lambda place: place == "before book" and frozen.freeze())

    @pay
    def flow(key, run):
        return run.transaction("book", adapter.database, lambda db: [adapter.book(db, key), refuse()][0], rejected=Declined)

    assert frozen.start(lambda: flow("k"))
    end_lease(client, "k")
    with contextlib.nullcontext() if successor == "books" else pytest.raises(hapax.Rejected):
        flow("k")
    frozen.wake()
    assert booked(adapter.dialect) == ["k"] * (successor == "books")


def test_a_successor_waits_at_most_a_lease_for_a_frozen_holders_lock(client, adapter):
    if adapter.dialect == "sqlite":
        pytest.skip("SQLite's own busy timeout applies")
    frozen = Frozen()

    @hapax.flow("pay", key=lambda key: key, wait_ms=0, lease_ms=1000)
    def flow(key, run):
        return run.transaction("book", adapter.database, lambda db: [adapter.book(db, key), frozen.freeze()][0])

    assert frozen.start(lambda: flow("k"))
    end_lease(client, "k")
    with pytest.raises(hapax.InFlight):
        flow("k")
    frozen.wake()
    assert (flow("k"), booked(adapter.dialect)) == ("k", ["k"])


def test_a_failure_or_a_broken_constraint_leaves_nothing_and_runs_again(client, adapter):
    amounts, once = [1, -1, 1], fails(OSError())

    def work(run):
        return [adapter.book(run.db, "k", amounts.pop()), once()][0]

    for _ in range(2):
        with pytest.raises(hapax.TryAgain):
            client.execute("pay", "k", 1, work, transaction=adapter.database)
        assert booked(adapter.dialect) == []
    assert [client.execute("pay", "k", 1, work, transaction=adapter.database).replayed for _ in range(2)] == [False, True]
    assert booked(adapter.dialect) == ["k"]


def test_a_row_outlasts_its_record_and_knows_its_request(client, adapter):
    def execute(request):
        return client.execute("pay", "k", request, lambda run: adapter.book(run.db, "k"), transaction=adapter.database).value

    execute(1)
    client.call("forget", "pay", "k", token=record(client, "k")["token"], mode="reset", reason="a test")
    with pytest.raises(hapax.Mismatch, match="hapax_steps"):
        execute(2)
    assert (execute(1), booked(adapter.dialect)) == ("k", ["k"])


@pytest.mark.parametrize("statement", ["COMMIT", "ROLLBACK"])
def test_work_that_ends_its_own_transaction_never_runs_twice(adapter, statement):
    def work(db):
        adapter.book(db, "k")
        adapter.execute(db, statement)
        raise OSError

    flow = pay(lambda key, run: run.transaction("book", adapter.database, work))
    for _ in range(2):
        with pytest.raises(hapax.InFlight, match="has committed itself" if statement == "COMMIT" else "has failed"):
            flow("k")
    assert booked(adapter.dialect) == ["k"] * (statement == "COMMIT")


def test_a_missing_table_names_the_command(adapter):
    sql(adapter.dialect, "DROP TABLE hapax_steps")
    with pytest.raises(hapax.InFlight, match=f"`hapax sql {adapter.dialect}`"):
        pay(lambda key, run: run.transaction("book", adapter.database, print))("k")


def test_transactions_that_collide_are_tried_again(client):
    reset("postgres")
    engine, both, tries = sqlalchemy.create_engine(POSTGRESQL, isolation_level="SERIALIZABLE"), threading.Barrier(2), []

    def work(run):
        count = with_sqlalchemy(run.db, "SELECT count(*) FROM ledger").scalar()
        tries.append(count)
        if len(tries) <= 2:
            both.wait()
        with_sqlalchemy(run.db, f"INSERT INTO ledger VALUES ('{count}', 1)")

    threads = [threading.Thread(target=client.execute, args=("pay", key, 1, work), kwargs={"transaction": engine}) for key in "ab"]
    [it.start() for it in threads]
    [it.join() for it in threads]
    engine.dispose()
    assert booked("postgres") == ["0", "1"] and len(tries) > 2


@contextlib.contextmanager
def losing_a_commits_answer(url):
    """A proxy that cuts the connection once the server has answered the first commit after a booking."""
    state = []

    def copy(source, target, is_client, cut):
        with contextlib.suppress(OSError), source, target:
            while (data := source.recv(65536)) and not (cut and not is_client):
                if is_client and (b"INTO ledger", b"COMMIT", b"never")[len(state)] in data:
                    state.append(data)
                    cut += state[1:]
                target.sendall(data)
            target.shutdown(socket.SHUT_RDWR)

    def serve():
        with contextlib.suppress(OSError):
            while near := listener.accept()[0]:
                far, cut = socket.create_connection((url.host, url.port)), []
                for ends in [(near, far, True, cut), (far, near, False, cut)]:
                    threading.Thread(target=copy, args=ends, daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield listener.getsockname()[1]
        listener.shutdown(socket.SHUT_RDWR)
    assert len(state) == 2


@pytest.mark.parametrize(("kind", "dialect"), [
    ("session", "postgres"), ("session", "mysql"), ("django", "postgres"), ("django", "mysql"), ("pool", "postgres")])
def test_a_commit_whose_answer_is_lost_is_found(monkeypatch, kind, dialect):
    reset(dialect)
    with losing_a_commits_answer(URLS[dialect]) as port, contextlib.ExitStack() as stack:
        if kind == "django":
            monkeypatch.setitem(connections[dialect].settings_dict, "PORT", port)
            adapter = Adapter(dialect, dialect, with_cursor)
            stack.callback(connections.close_all)
        elif kind == "pool":
            pool = stack.enter_context(psycopg_pool.ConnectionPool(CONNINFO, kwargs={"port": port}))
            adapter = Adapter(dialect, pool, with_cursor)
        else:
            engine = sqlalchemy.create_engine(URLS[dialect].set(port=port), poolclass=sqlalchemy.NullPool)
            adapter = Adapter(dialect, sessionmaker(engine), with_sqlalchemy)
        assert pay(lambda key, run: run.transaction("book", adapter.database, lambda db: adapter.book(db, key)))("k") == "k"
    assert booked(dialect) == ["k"]


@pytest.mark.parametrize("driver", ["postgresql+asyncpg", "postgresql+psycopg", "sqlite+aiosqlite", "psycopg"])
def test_an_asynchronous_flow_books_once_after_a_crash_anywhere(driver):
    dialect, keys = "sqlite" if "sqlite" in driver else "postgres", []
    reset(dialect)

    async def book(db, key):
        statement = f"INSERT INTO ledger VALUES ('{key}', 1)"
        await db.execute(statement if driver == "psycopg" else sqlalchemy.text(statement))

    @pay
    async def flow(key, run):
        if driver == "psycopg":
            async with await psycopg.AsyncConnection.connect(CONNINFO) as connection:
                return await run.transaction("book", connection, lambda db: book(db, key))
        engine = create_async_engine(URLS[dialect].set(drivername=driver), poolclass=sqlalchemy.NullPool)
        return await run.transaction("book", async_sessionmaker(engine), lambda db: book(db, key))

    def check(_):
        assert booked(dialect) == keys

    assert len(crash_everywhere(flow, lambda: keys.append(str(len(keys))) or flow(keys[-1]), check)) == 4


def test_asynchronous_work_with_one_transaction():
    reset("postgres")
    engine = create_async_engine(POSTGRESQL, poolclass=sqlalchemy.NullPool)

    @hapax.idempotent("pay", key=lambda key: key, transaction=engine)
    async def book(key, run):
        await run.db.execute(sqlalchemy.text("INSERT INTO ledger VALUES ('k', 1)"))
        return {"row": 1}

    assert ([asyncio.run(book("k")) for _ in range(2)], booked("postgres")) == ([{"row": 1}] * 2, ["k"])


def test_a_flow_within_an_open_transaction_is_refused_before_its_claim(client):
    with transaction.atomic(), pytest.raises(RuntimeError, match="a transaction is open"):
        pay(lambda key, run: 1)("k")
    assert record(client, "k") is None


def test_a_row_is_pruned_only_a_memory_after_its_flow_has_ended(client, adapter):
    """F13."""

    @pay
    def flow(key, run):
        run.transaction("book", adapter.database, lambda db: adapter.book(db, key))
        assert key == "ended"

    flow("ended")
    with pytest.raises(hapax.InFlight):
        flow("unfinished")

    pruned = [client.prune(adapter.database)]
    for _ in range(3):
        sql(adapter.dialect, "UPDATE hapax_steps SET review_at_ms = review_at_ms - keep_ms - 1")
        pruned.append(client.prune(adapter.database))
    assert pruned == [0, 0, 1, 0] and len(sql(adapter.dialect, "SELECT * FROM hapax_steps")) == 1


@pytest.mark.parametrize("dialect", URLS)
def test_the_commit_of_a_session_is_refused_and_no_later_commit_takes_its_work_along(dialect):
    reset(dialect)
    engine = sqlalchemy.create_engine(URLS[dialect])

    def work(db):
        with_sqlalchemy(db, "INSERT INTO ledger VALUES ('k', 1)")
        db.commit()

    with pytest.raises(hapax.InFlight, match="the work must not commit"):
        pay(lambda key, run: run.transaction("book", sessionmaker(engine), work))("k")
    engine.dispose()
    assert booked(dialect) == []


@pytest.mark.parametrize("kind", ["step", "transaction", "one transaction"])
def test_work_that_leaves_a_write_in_another_open_transaction_has_not_succeeded(client, kind):
    reset("postgres")
    engine = sqlalchemy.create_engine(POSTGRESQL)
    of_request = sessionmaker(engine)()

    def work(_):
        with_sqlalchemy(of_request, "INSERT INTO ledger VALUES ('k', 1)")

    call = {
        "step": pay(lambda key, run: [run.step("book", work), run.step("mail", str)]),
        "transaction": pay(lambda key, run: [run.transaction("book", engine, work), run.step("mail", str)]),
        "one transaction": hapax.idempotent("pay", key=str, transaction=engine)(work),
    }[kind]
    with of_request, pytest.raises(hapax.HapaxError, match="a rollback could undo"):
        call("k")
    engine.dispose()
    row = record(client, "k")
    assert row["state"] != "completed" and "success" not in str(row.get("flow"))


@pytest.mark.parametrize("is_async", [False, True])
def test_objects_of_the_given_session_are_flushed_and_committed(is_async):
    class Base(DeclarativeBase):
        pass

    class Entry(Base):
        __table__ = sqlalchemy.Table("ledger", Base.metadata, sqlalchemy.Column("name", sqlalchemy.String, primary_key=True))

    def flow(key, run):
        return run.transaction("book", Session, lambda db: db.add(Entry(name=key)))

    async def async_flow(key, run):
        return await flow(key, run)

    reset("postgres")
    engine = (create_async_engine if is_async else sqlalchemy.create_engine)(POSTGRESQL, poolclass=sqlalchemy.NullPool)
    Session = (async_sessionmaker if is_async else sessionmaker)(engine)
    asyncio.run(pay(async_flow)("k")) if is_async else pay(flow)("k")
    assert booked("postgres") == ["k"]


def test_a_row_whose_flow_cannot_be_read_is_kept_and_the_others_are_pruned(client):
    reset("sqlite")
    engine = sqlalchemy.create_engine(URLS["sqlite"])
    other = '{"tenant": "no such tenant!", "operation": "pay", "key": "aw==", "revision": null}'
    sql("sqlite", "INSERT INTO hapax_steps VALUES ('a', 'f', '{}', :flow, 1, 1), ('b', 'f', '{}', NULL, 1, 2)", flow=other)
    with socket.socket() as closed, pytest.raises(hapax.Unavailable):
        closed.bind(("127.0.0.1", 0))
        hapax.Client(f"http://127.0.0.1:{closed.getsockname()[1]}", timeout=0.1).prune(engine)
    assert client.prune(engine) == 1
    assert sql("sqlite", "SELECT step_key, flow FROM hapax_steps") == [("a", other)]


def test_one_transaction_that_was_taken_over_does_not_say_that_nothing_happened(client):
    reset("sqlite")

    def work(_):
        end_lease(client, "k")
        client.call("claim", "pay", "k", request=1, transaction=True)
        raise OSError

    with pytest.raises(hapax.InFlight):
        client.execute("pay", "k", 1, work, transaction=sqlalchemy.create_engine(URLS["sqlite"]))
