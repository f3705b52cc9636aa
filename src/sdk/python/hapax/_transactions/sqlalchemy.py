"""Reports SQLAlchemy's transactions to the works that write in them, or change objects of their session.

SQLAlchemy has no event after a connection's commit, and none for a change of any object. So importing this wraps some of its
methods, which change nothing elsewhere."""

import asyncio
import functools
import sys
import weakref
from collections.abc import Callable
from typing import Any, NamedTuple

from sqlalchemy import event
from sqlalchemy.engine import Engine, Transaction
from sqlalchemy.orm import InstanceState, Session, SessionTransaction
from sqlalchemy.util import concurrency

from .._run import spawn
from .writes import Writes, may_write, working


class _Follower(NamedTuple):
    """`root` names the outermost transaction. `dropped` reports one that is collected while open; a savepoint has none."""

    writes: Writes
    root: object
    dropped: Any


_followers: weakref.WeakKeyDictionary[Any, list[_Follower]] = weakref.WeakKeyDictionary()


def _join(root: Any, savepoint: Any, outer: str) -> None:
    """`savepoint` is the innermost one, if any, and its attribute `outer` the next."""
    for writes in working():
        if any(it.writes is writes for it in _followers.get(root, ())):
            continue
        name = object()
        writes.join(name)
        dropped: Any = weakref.finalize(root, spawn, writes.rolled_back, name)  # The collector may run while a lock is held.
        dropped.atexit = False
        _followers.setdefault(root, []).append(_Follower(writes, name, dropped))

        nested = savepoint
        while nested is not None and nested is not root:
            _followers.setdefault(nested, []).append(_Follower(writes, name, None))
            nested = getattr(nested, outer)


def _on_statement(connection: Any, _cursor: object, statement: str, *_: object) -> None:
    if working() and connection.in_transaction() and may_write(statement) and not connection._is_autocommit_isolation():
        _join(connection.get_transaction(), connection.get_nested_transaction(), "_previous_nested")


def on_change(session: Any) -> None:
    """Follows the session's open transaction, if it has one."""
    if session is not None and session.in_transaction():
        _join(session.get_transaction(), session.get_nested_transaction(), "parent")


def _report(followers: list[_Follower], has_committed: bool) -> None:
    for writes, root, dropped in followers:
        if dropped:
            dropped.detach()
        if not has_committed:
            _call(writes, functools.partial(writes.rolled_back, root, is_whole=bool(dropped)))
        elif dropped:
            _call(writes, functools.partial(writes.committed, root))


def _call(writes: Writes, report: Callable[[], None]) -> None:
    """After the work, a report ends its claim. That must not block the event loop of an `AsyncSession`."""
    # Without that optional package there is no such session, and SQLAlchemy raises at the question.
    has_greenlet = sys.modules.get("greenlet") is not None
    if not writes.is_working and has_greenlet and getattr(concurrency, "in_greenlet", bool)():
        concurrency.await_only(asyncio.wrap_future(spawn(report)))
    else:
        report()


def _watch_end(owner: type, name: str) -> None:
    method = getattr(owner, name)

    @functools.wraps(method)
    def watched(self: Any, *args: Any, **kwargs: Any) -> Any:
        followers = _followers.pop(self, [])  # Before the call: a commit also closes its transaction.
        try:
            result = method(self, *args, **kwargs)
        except BaseException:
            _report(followers, has_committed=False)
            raise
        _report(followers + _followers.pop(self, []), has_committed=name == "commit")
        return result

    setattr(owner, name, watched)


def _watch_change(owner: type, name: str, session_of: Callable[[Any], Any]) -> None:
    method = getattr(owner, name)

    @functools.wraps(method)
    def watched(self: Any, *args: Any, **kwargs: Any) -> Any:
        result = method(self, *args, **kwargs)
        if working():
            on_change(session_of(self))
        return result

    setattr(owner, name, watched)


event.listen(Engine, "before_cursor_execute", _on_statement)
_watch_change(Session, "add", lambda session: session)
_watch_change(Session, "add_all", lambda session: session)
_watch_change(Session, "delete", lambda session: session)
_watch_change(Session, "merge", lambda session: session)
_watch_change(InstanceState, "_modified_event", lambda state: state.session)
for _owner in (Transaction, SessionTransaction):
    for _name in ("commit", "rollback", "close"):
        _watch_end(_owner, _name)
