"""Exceptions: one for each case that a caller handles differently. All can be pickled."""

from typing import Any

from ._revisions import read_revision as _read_revision
from ._scope import is_in_subtask as _is_in_subtask

Answer = dict[str, Any]

_ADVICE = {
    "in_doubt": "it may have happened; look it up and `resolve` it, or give `recover`",
    "mismatch": "a retry must repeat its request, and another request needs another key",
}


def _has_unknown_member(answer: Answer) -> bool:
    return answer.get("reply") == "invalid" and "not a member of this call" in str(answer.get("detail"))


def _advice(answer: Answer) -> str | None:
    reply = str(answer.get("reply"))
    if reply == "mismatch" and "hapax:types:python" in (answer.get("fields") or ()):
        return "the request has the same JSON form as the first, but other classes or private attributes"
    if _has_unknown_member(answer):
        return "if you did not give it, upgrade the nodes first, and then this package"
    return _ADVICE.get(reply)


class HapaxError(Exception):
    """A call that did not go through. `answer` is that of the HTTP API, a problem (RFC 9457), and `reply` its stable name.
    `value` is what the work returned, where it ran here."""

    def __init__(self, answer: Answer, value: Any = None) -> None:
        super().__init__(answer, value)
        self.answer, self.value, self.reply = answer, value, str(answer.get("reply"))

    def __str__(self) -> str:
        answer = {"advice": _advice(self.answer), **self.answer}
        return ": ".join(str(it) for it in map(answer.get, ("reply", "title", "detail", "advice")) if it)


class _Blocked(HapaxError):
    @property
    def revision(self) -> int | None:
        """The revision that is in flight or in doubt; None for a plain key. If it is not the caller's, the caller's did not run."""
        return _read_revision(self.answer, "revision")


class _OutOfOrder(HapaxError):
    @property
    def current(self) -> int | None:
        """The highest revision that has succeeded, if one has."""
        return _read_revision(self.answer, "current")


class InFlight(_Blocked): """Another caller runs it, and the wait is over."""
class InDoubt(_Blocked): """It may have happened. It does not run again until `resolve` with `answer["token"]`."""
class Superseded(_OutOfOrder): """The entity has moved on from this revision. This call ran nothing: do not retry it."""
class RevisionConflict(_OutOfOrder): """`current` is not what `expect` says. This call ran nothing."""
class Mismatch(HapaxError): """The key was used for another request."""
class Spent(HapaxError): """It ran, and its result is gone or was never kept."""
class Rejected(HapaxError): """The work refused for good: a declined card. `value` says why, also to retries."""
class TryAgain(HapaxError): """The work ran here, and says that nothing happened."""
class LostLease(HapaxError): """The lease is over: stop the work. `execute` raises it if `value` is not kept."""
class Unavailable(HapaxError): """No node answered in time. Nothing ran here."""
class Unrecorded(HapaxError): """The work ran here, but its outcome is not recorded. `value` is what it returned, if it did."""


class Reject(Exception): """For work to raise: a definite refusal. Its argument is kept as the result."""


class NothingHappened(Exception):
    """For work to raise where that is certain: the next caller runs it. Operators see why.

    It counts only in the work's own task. Another task cannot know what the steps beside it have done."""

    _is_of_subtask = False

    def __init__(self, *args: object) -> None:
        super().__init__(*args)
        if _is_in_subtask():
            self._is_of_subtask = True
