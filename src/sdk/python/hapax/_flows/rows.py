"""Runs a transaction once: it inserts a row under its step's key first, and stores its outcome there before it commits.

The row is the witness (F5). Whoever finds it uses its outcome, and a refusal commits a row too (F6)."""

import base64
import contextlib
import json
import random
import time
from collections.abc import Callable
from dataclasses import dataclass
from importlib import resources
from typing import Any, Final

from .._forms import loaded
from .._text import message
from .._transactions.writes import Writes
from ..errors import Answer, Mismatch
from . import crash_points
from .databases import Database, Transaction, Wait, fault_of
from .ends import End, nothing_happened

SQL: Final = json.loads(resources.files(__package__).joinpath("steps.json").read_text())
_TRIES_MAX: Final = 8
_BACKOFF_S: Final = 0.01


class BrokenRowError(RuntimeError):
    """A row was committed without an outcome, so a part of its work may have been."""


@dataclass(frozen=True)
class Row:
    """The row of one step. With `is_repeat`, a frozen holder may have its lock."""

    step_key: str
    fingerprint: str
    flow: str
    keep_ms: int
    lease_ms: int
    is_repeat: bool

    @classmethod
    def of(cls, step_key: str, claim: Answer, grant: Answer) -> Row:
        key = claim["key"] if isinstance(claim["key"], bytes) else claim["key"].encode()
        flow = {"tenant": claim["tenant"], "operation": claim["operation"], "key": base64.b64encode(key).decode(),
                "revision": claim.get("revision")}
        about = grant["flow"]
        return cls(step_key, about["fingerprint"], json.dumps(flow), about["keep_rows_ms"], grant["lease_ms"], grant["attempt"] > 1)


class _Undo(Exception):
    """Rolls a transaction back. Its end is None if the row was there."""

    def __init__(self, end: End | None) -> None:
        self.end = end


class Once:
    """One attempt at a transaction. `work` gives the end of a success, and `classify` that of an exception which is a verdict."""

    def __init__(self, database: Database, wait: Wait, row: Row, work: Callable[[Any], End],
                 classify: Callable[[BaseException, Writes], End | None], writes: Writes) -> None:
        self._writes = writes
        self._database, self._wait, self._row, self._work, self._classify = database, wait, row, work, classify
        self._may_have_committed = False
        self._has_worked = False
        #: The exception behind a refusal or a failure.
        self.cause: Exception | None = None

    def run(self) -> End:
        """Raises the database's exception if the outcome is unknown, and Mismatch or BrokenRowError for an unusable row."""
        refusal = None
        for tries in range(_TRIES_MAX):
            try:
                return self._commit(refusal)
            except _Undo as undo:
                if undo.end is None:
                    if found := self._find():
                        return found
                elif "nothing_happened" in undo.end:
                    return self._unless_found(undo.end)
                else:
                    refusal = undo.end
            except Exception as error:
                self.cause = self.cause if refusal else error
                if not self._may_have_committed and fault_of(error) != "collision":
                    return self._unless_found(nothing_happened(self._why(error)))
                time.sleep(random.uniform(0, _BACKOFF_S * 2**tries))

        if self._may_have_committed and self.cause:
            raise self.cause
        return nothing_happened("the transaction met other ones too often")

    def _commit(self, refusal: End | None) -> End:
        is_committing = False
        try:
            with self._database.transaction(self._wait) as transaction:
                self._insert(transaction, refusal)
                end = refusal or self._do_work(transaction)
                crash_points.reach("before the commit")
                is_committing = True
        except Exception as error:
            if is_committing and fault_of(error) in ("constraint", "duplicate"):  # A deferred one.
                raise self._undo(error) from None
            self._may_have_committed |= is_committing and fault_of(error) != "collision"
            raise
        return end

    def _insert(self, transaction: Transaction, refusal: End | None) -> None:
        row, dialect = self._row, transaction.dialect
        limit = SQL["limit_wait"].get(dialect) if row.is_repeat or self._may_have_committed else None
        if limit:
            transaction.execute(limit.format(ms=row.lease_ms, s=max(row.lease_ms // 1000, 1)))
        try:
            review_at_ms = int(time.time() * 1000) + row.keep_ms
            values = (row.step_key, row.fingerprint, refusal and _text_of(refusal), row.flow, row.keep_ms, review_at_ms)
            transaction.execute(SQL["insert"], values)
        except Exception as error:
            if limit:
                with contextlib.suppress(Exception):
                    transaction.execute(SQL["restore_wait"][dialect])
            if fault_of(error) == "duplicate":
                raise _Undo(None) from None
            if fault_of(error) == "no_table":
                raise _Undo(nothing_happened(f"the table hapax_steps is missing: `hapax sql {dialect}` prints it")) from None
            raise

        self._may_have_committed = False
        if limit:
            transaction.execute(SQL["restore_wait"][dialect])

    def _do_work(self, transaction: Transaction) -> End:
        self._has_worked, own = True, self._writes.open
        try:
            end = self._work(transaction.handle)
            transaction.flush()
            if self._writes.open - own:
                raise RuntimeError("a rollback could undo what it wrote in another transaction: write through the one it is given")
        except Exception as error:
            if fault_of(error) == "collision":
                raise
            raise self._undo(error) from None

        if "result_omitted" in end:
            raise _Undo(nothing_happened("its result is too large, or has no stored form: return an id, or give `encode`"))
        if transaction.execute(SQL["store"], (_text_of(end), self._row.step_key))[1] != 1:
            raise _Undo(nothing_happened("the work has rolled its transaction back"))
        return end

    def _undo(self, error: Exception) -> _Undo:
        self.cause = error
        return _Undo(self._classify(error, self._writes) or nothing_happened(self._why(error)))

    def _why(self, error: Exception) -> str:
        """The message of the application's exception may hold secrets."""
        raiser = error.__traceback__
        while raiser and raiser.tb_next:
            raiser = raiser.tb_next
        is_ours = raiser is not None and raiser.tb_frame.f_globals.get("__package__") == __package__
        return message(error) if is_ours else f"it raised {type(error).__name__}"

    def _unless_found(self, end: End) -> End:
        """The work may have committed by a statement of its own, or another attempt may have since the rollback."""
        try:
            return (self._has_worked and self._find()) or end
        except (Mismatch, BrokenRowError):
            raise
        except Exception:
            return end

    def _find(self) -> End | None:
        with self._database.transaction(self._wait) as transaction:
            rows, _ = transaction.execute(SQL["read"], (self._row.step_key,))
        if not rows:
            return None

        fingerprint, outcome = rows[0]
        if fingerprint != self._row.fingerprint:
            detail = f"the row {self._row.step_key} of hapax_steps is of another request with this key"
            raise Mismatch({"reply": "mismatch", "definite": True, "fields": [], "detail": detail})
        if outcome is None:
            raise BrokenRowError(f"the row {self._row.step_key} of hapax_steps has no outcome, since its work has committed itself")
        end: End = json.loads(outcome)
        return end


def _text_of(end: End) -> str:
    return json.dumps(end, default=loaded)
