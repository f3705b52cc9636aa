"""One transaction of SQLAlchemy, Django or psycopg, behind one interface. None of them is imported unless the application has it.

Every method blocks. For an asynchronous driver, `wait` runs each of its calls on the event loop."""

import contextlib
import inspect
import itertools
import re
import sys
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final, Protocol

from .._forms import BadValueError
from .._lazy import Finish

#: Returns the value, or what it gives if it is awaitable.
Wait = Callable[[Any], Any]

_DIALECTS: Final = {"postgresql": "postgres", "mysql": "mysql", "mariadb": "mysql", "sqlite": "sqlite"}
_OPEN: Final = "a transaction is open, and its rollback would undo what the flow has recorded"
_KINDS: Final = "a sessionmaker or an engine of SQLAlchemy, a connection of Django or its alias, or a connection or pool of psycopg"


class Transaction(Protocol):
    """An open transaction. `handle` is what the work gets."""

    handle: Any
    dialect: str

    def execute(self, statement: str, values: Sequence[Any] = ()) -> tuple[list[Any], int]:
        """The rows, and how many have changed. Each `?` stands for a value."""

    def flush(self) -> None:
        """Sends what the work has only noted."""


class Database(Protocol):
    """Where transactions come from."""

    is_async: bool

    def transaction(self, wait: Wait) -> contextlib.AbstractContextManager[Transaction]:
        """Commits at the end of its block, and rolls back after an exception."""


def database_of(given: Any) -> Database:
    """Raises BadValueError for what is none."""
    packages = {kind.__module__.partition(".")[0] for kind in type(given).__mro__}
    if isinstance(given, str) or "django" in packages:
        return _Django(given if isinstance(given, str) else given.alias)
    if "sqlalchemy" in packages and (callable(given) or hasattr(given, "raw_connection")):
        return _SqlAlchemy(given)
    if packages & {"psycopg", "psycopg_pool"}:
        return _Psycopg(given)
    raise BadValueError(f"a transaction needs {_KINDS}; not a {type(given).__name__}")


def waiter(finish: Finish) -> Wait:
    """Awaits only once, since connections are awaitable themselves."""

    async def once(value: Any) -> list[Any]:
        return [await value]

    return lambda value: finish(once(value))[0][0] if inspect.isawaitable(value) else value


def refuse_open_transaction() -> None:
    """Raises RuntimeError within `atomic` of Django, whose transactions are implicit."""
    if "django.db" not in sys.modules or not sys.modules["django.conf"].settings.configured:
        return
    for connection in sys.modules["django.db"].connections.all(initialized_only=True):
        is_manual = connection.connection is not None and not connection.in_atomic_block and not connection.autocommit
        if is_manual or not all(block._from_testcase for block in connection.atomic_blocks):
            raise RuntimeError(f"{_OPEN}: call it outside `atomic`, and give its view `non_atomic_requests`")


@contextlib.contextmanager
def _entered(manager: Any, wait: Wait) -> Iterator[Any]:
    """`with` or `async with`, whichever it takes."""
    is_async = hasattr(manager, "__aenter__")
    enter, leave = (manager.__aenter__, manager.__aexit__) if is_async else (manager.__enter__, manager.__exit__)
    value = wait(enter()) if is_async else enter()
    try:
        yield value
    except BaseException as error:
        with contextlib.suppress(Exception):  # The connection is broken, and the database rolls back.
            wait(leave(type(error), error, error.__traceback__))
        raise
    wait(leave(None, None, None))


class _Cursors:
    """A transaction of a driver with the standard cursors and `%s`."""

    def __init__(self, handle: Any, dialect: str, wait: Wait) -> None:
        self.handle, self.dialect, self._wait = handle, dialect, wait

    def execute(self, statement: str, values: Sequence[Any] = ()) -> tuple[list[Any], int]:
        with _entered(self.handle.cursor(), self._wait) as cursor:
            self._wait(cursor.execute(statement.replace("?", "%s"), values or None))
            rows = self._wait(cursor.fetchall()) if cursor.description else []
            return [tuple(row.values() if isinstance(row, dict) else row) for row in rows], cursor.rowcount

    def flush(self) -> None:
        pass


class _Django:
    is_async = False

    def __init__(self, alias: str) -> None:
        from django.db import connections

        if alias not in connections:
            raise BadValueError(f"a transaction needs {_KINDS}; Django has no database {alias!r}")
        self._alias = alias

    @contextlib.contextmanager
    def transaction(self, wait: Wait) -> Iterator[Transaction]:
        from django.db import connections, transaction

        connection = connections[self._alias]
        if connection.errors_occurred and not connection.in_atomic_block:
            connection.close_if_unusable_or_obsolete()
        with transaction.atomic(self._alias, durable=True):
            yield _Cursors(connection, _DIALECTS[connection.vendor], wait)


class _Psycopg:
    def __init__(self, source: Any) -> None:
        self._source, self.is_async = source, type(source).__name__.startswith("Async")

    @contextlib.contextmanager
    def transaction(self, wait: Wait) -> Iterator[Transaction]:
        is_pool = hasattr(self._source, "getconn")
        with _entered(self._source.connection(), wait) if is_pool else contextlib.nullcontext(self._source) as connection:
            if connection.info.transaction_status.name not in ("IDLE", "UNKNOWN"):
                raise RuntimeError(f"{_OPEN}: commit it first, or give a pool")
            with _entered(connection.transaction(), wait):
                yield _Cursors(connection, "postgres", wait)


class _SqlAlchemy:
    def __init__(self, source: Any) -> None:
        self._source = source
        self.is_async = any("asyncio" in kind.__module__ for kind in (type(source), getattr(source, "class_", object)))

    @contextlib.contextmanager
    def transaction(self, wait: Wait) -> Iterator[Transaction]:
        from sqlalchemy import event

        from .._transactions.sqlalchemy import on_change

        is_session = callable(self._source)
        handle = self._source() if is_session else self._source.connect()
        if is_session and handle.in_transaction():  # A scoped session may be in use.
            raise RuntimeError(f"{_OPEN}: commit it first, or give a sessionmaker")

        with _entered(handle, wait), _entered(handle.begin(), wait):
            connection = wait(handle.connection()) if is_session else handle
            inner: Any = getattr(connection, "sync_connection", connection)
            if inner._is_autocommit_isolation():
                raise BadValueError("a transaction needs an engine without AUTOCOMMIT")

            on_change(getattr(handle, "sync_session", handle) if is_session else None)  # So it is not taken for another one.
            event.listen(inner, "commit", _refuse_commit)
            try:
                yield _Statements(handle, connection, wait)
            finally:
                event.remove(inner, "commit", _refuse_commit)


def _refuse_commit(connection: Any) -> None:
    # SQLAlchemy takes a failed commit for the end of the transaction, so the next one on this connection would commit the work.
    connection.dialect.do_rollback(connection.connection)
    raise RuntimeError("the work must not commit: its transaction commits with its result")


class _Statements:
    """A transaction of SQLAlchemy."""

    def __init__(self, handle: Any, connection: Any, wait: Wait) -> None:
        self.handle, self.dialect = handle, _DIALECTS[connection.dialect.name]
        self._connection, self._wait = connection, wait

    def execute(self, statement: str, values: Sequence[Any] = ()) -> tuple[list[Any], int]:
        from sqlalchemy import text

        numbers = itertools.count()
        named = text(re.sub(r"\?", lambda _: f":v{next(numbers)}", statement))
        result = self._wait(self._connection.execute(named, {f"v{at}": value for at, value in enumerate(values)}))
        return (result.all(), 0) if result.returns_rows else ([], result.rowcount)

    def flush(self) -> None:
        if hasattr(self.handle, "flush"):
            self._wait(self.handle.flush())


def fault_of(error: BaseException | None) -> str | None:
    """`duplicate`, `collision` for a deadlock or a serialization failure, `constraint` or `no_table`; None for any other."""
    while error is not None:
        state, name = getattr(error, "sqlstate", None) or getattr(error, "pgcode", None), getattr(error, "sqlite_errorname", "")
        number = error.args[0] if error.args and "mysql" in type(error).__module__.lower() else None
        if state == "23505" or number == 1062 or name in ("SQLITE_CONSTRAINT_PRIMARYKEY", "SQLITE_CONSTRAINT_UNIQUE"):
            return "duplicate"
        if state in ("40001", "40P01") or number in (1020, 1213) or name.startswith("SQLITE_BUSY"):
            return "collision"
        if str(state).startswith("23") or name.startswith("SQLITE_CONSTRAINT"):
            return "constraint"
        if state == "42P01" or number == 1146 or (name and "no such table" in str(error)):
            return "no_table"
        error = getattr(error, "orig", None) or error.__cause__
    return None
