"""The open transactions in which one work has written. One that it only read in does not count: those often end by a rollback."""

import re
import threading
from collections.abc import Callable, Hashable
from typing import Final

from .._scope import Scope, scopes

_NO_CODE: Final = re.compile(r"--[^\n]*|/\*.*?\*/|'[^']*'|\"[^\"]*\"|`[^`]*`|\bFOR\s+(NO\s+KEY\s+)?UPDATE\b", re.I | re.S)
_CONTROL: Final = re.compile(r"\s*(BEGIN|SAVEPOINT|RELEASE|ROLLBACK|COMMIT|SET|SHOW|PRAGMA|LOCK)\b", re.I)
_QUERY: Final = re.compile(r"[\s(]*(SELECT|WITH|VALUES)\b", re.I)
_CHANGE: Final = re.compile(r"\b(INSERT|UPDATE|DELETE|MERGE|INTO)\b|\bFROM\s+[\w.]+\s*\(", re.I)
_FROM: Final = re.compile(r"\bFROM\b", re.I)


def may_write(statement: object) -> bool:
    """False only for a plain query. One that selects from a function, or only calls one, may write."""
    code = _NO_CODE.sub(lambda it: " x " if it[0][0] in "'\"`" else " ", statement) if isinstance(statement, str) else ""
    if _CONTROL.match(code):
        return False
    return not _QUERY.match(code) or bool(_CHANGE.search(code)) or ("(" in code and not _FROM.search(code))


class Writes(Scope):
    """The scope of a work. What it commits or rolls back itself is its own business."""

    def __init__(self) -> None:
        super().__init__()
        self._lock = threading.RLock()  # A finalizer may report a rollback at any time.
        self._open: set[Hashable] = set()
        self._is_undone = False
        self._on_end: Callable[[bool], None] | None = None
        self.is_working = True

    @property
    def is_pending(self) -> bool:
        """Whether the work's success does not stand yet."""
        return bool(self._open) or self._is_undone

    @property
    def open(self) -> frozenset[Hashable]:
        with self._lock:
            return frozenset(self._open)

    def join(self, transaction: Hashable) -> bool:
        """Returns whether the transaction is new to this work. The caller must then report its end."""
        with self._lock:
            is_new = transaction not in self._open
            self._open.add(transaction)
            return is_new

    def committed(self, transaction: Hashable) -> None:
        with self._lock:
            self._open.discard(transaction)
        self._report()

    def rolled_back(self, transaction: Hashable, is_whole: bool = True) -> None:
        """Without `is_whole`, the transaction has gone back to a savepoint from before the work's first write."""
        with self._lock:
            self._is_undone |= transaction in self._open and self not in working()
            if is_whole:
                self._open.discard(transaction)
        self._report()

    def then(self, on_end: Callable[[bool], None]) -> None:
        """Calls it once: with True when all transactions have committed, or with False at the first rollback."""
        self._on_end = on_end
        self._report()

    def _report(self) -> None:
        with self._lock:
            if self._on_end is None or (self._open and not self._is_undone):
                return
            on_end, self._on_end = self._on_end, None
        on_end(not self._is_undone)


def working() -> list[Writes]:
    """The running works to which a write by this code belongs."""
    return [scope for scope in scopes() if isinstance(scope, Writes) and scope.is_working]
