"""The Django transactions around a call, which can still undo what its work has written. This does not import Django."""

import sys
import weakref
from collections.abc import Callable
from functools import partial
from typing import Any

from ._warnings import warn_once


def connections_to_follow(complete_on_commit: bool | None) -> list[Any]:
    """The connections whose commit a success must wait for. Warns of an open transaction if the caller has not chosen."""
    database = sys.modules.get("django.db")
    if complete_on_commit is False or not hasattr(database, "connections") or not sys.modules["django.conf"].settings.configured:
        return []

    connections = [it for it in sys.modules["django.db"].connections.all(initialized_only=True) if _will_commit(it)]
    if connections and complete_on_commit is None:
        warn_once("work runs inside an open Django transaction, and is replayed as a success even if that is rolled back. "
                  "Set `complete_on_commit` to True, or to False if the work writes nothing to that database")
    return connections if complete_on_commit else []


def after_commit(connections: list[Any], committed: Callable[[], None], rolled_back: Callable[[], None]) -> None:
    """Calls `committed` when all have committed, or else `rolled_back`."""
    waiting = {connection.alias for connection in connections}

    def on_commit(alias: str) -> None:
        if alias in waiting:
            waiting.remove(alias)
            if not waiting:
                committed()

    def on_dropped(alias: str) -> None:
        if alias in waiting:
            waiting.clear()
            rolled_back()

    for connection in connections:
        callback = partial(on_commit, connection.alias)
        weakref.finalize(callback, on_dropped, connection.alias)  # Django reports no rollback. It only drops its callbacks.
        connection.on_commit(callback)
        connection.run_on_commit.insert(0, connection.run_on_commit.pop())  # One that raises would drop all after it.


def _will_commit(connection: Any) -> bool:
    """The transaction of Django's `TestCase` never does."""
    return bool(connection.in_atomic_block) and not any(block._from_testcase for block in connection.atomic_blocks)
