"""Reports Django's transactions to the works that write in them. Importing this wraps five methods, which change nothing elsewhere.

Django's own hook for statements belongs to one thread's connection, and a coroutine's statements run in another thread."""

import functools
import weakref
from collections.abc import Callable
from typing import Any

from django.db import connections
from django.db.backends.base.base import BaseDatabaseWrapper
from django.db.backends.utils import CursorWrapper

from .writes import Writes, may_write, working


class _OnCommit:
    """Django reports no rollback. It only drops its callbacks."""

    def __init__(self, writes: Writes, connection: Any) -> None:
        self._writes, self._transaction = writes, id(connection)
        self._dropped = weakref.finalize(self, writes.rolled_back, self._transaction)

    def __call__(self) -> None:
        if self._dropped.detach():
            self._writes.committed(self._transaction)


class _Savepoints:
    """All that a connection has made so far, also outside of `atomic`. Django numbers them."""

    def __init__(self, connection: Any) -> None:
        self._last = connection.savepoint_state

    def __contains__(self, name: str) -> bool:
        return bool(int(name.rpartition("x")[2]) <= self._last)


def join_open(writes: Writes) -> None:
    """Follows this thread's open transactions, whatever the work does."""
    for connection in connections.all(initialized_only=True):
        _join(connection, [writes])


def _join(connection: Any, works: list[Writes]) -> None:
    is_open = connection.in_atomic_block or (connection.connection is not None and not connection.autocommit)
    if not is_open or any(block._from_testcase for block in connection.atomic_blocks):  # That of `TestCase` never commits.
        return
    for writes in works:
        if writes.join(id(connection)):  # It goes first, since a callback that raises drops all after it.
            connection.run_on_commit.insert(0, (_Savepoints(connection), _OnCommit(writes, connection), False))


def _watch(owner: type, name: str, connection_of: Callable[[Any], Any], is_statement: bool = False) -> None:
    method = getattr(owner, name)

    @functools.wraps(method)
    def watched(self: Any, *args: Any, **kwargs: Any) -> Any:
        if (works := working()) and (not is_statement or may_write(args[0] if args else kwargs.get("sql"))):
            _join(connection_of(self), works)
        return method(self, *args, **kwargs)

    setattr(owner, name, watched)


def _watch_commit() -> None:
    commit = BaseDatabaseWrapper.commit

    @functools.wraps(commit)
    def watched(self: Any) -> None:
        commit(self)
        for _, callback, _ in self.run_on_commit:  # Without autocommit, Django itself would not call them now.
            if isinstance(callback, _OnCommit):
                callback()

    BaseDatabaseWrapper.commit = watched


_watch(CursorWrapper, "execute", lambda cursor: cursor.db, is_statement=True)
_watch(CursorWrapper, "executemany", lambda cursor: cursor.db)
_watch(CursorWrapper, "callproc", lambda cursor: cursor.db)
_watch(BaseDatabaseWrapper, "on_commit", lambda connection: connection)
_watch_commit()
