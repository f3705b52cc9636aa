"""The calls of `execute` that are flows, or one transaction."""

import base64
import contextlib
import inspect
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, NoReturn

from .._attempt import Attempt, Driver, Handover
from .._forms import BadValueError, loaded
from .._hints import result_hint
from .._lazy import Finish, Layer, discard, finish
from .._result import NO_FORM
from .._run import Executed, Run
from .._scope import RequestScope
from .._text import message
from ..errors import Answer, HapaxError, InDoubt, InFlight, Mismatch, NothingHappened, Reject, Rejected, TryAgain, Unrecorded
from . import crash_points
from .databases import database_of, refuse_open_transaction, waiter
from .ends import Codec, End, StepRejected, form_in
from .journal import Journal
from .rows import Once, Row


@dataclass(frozen=True)
class FlowCall:
    """What a decorated flow adds to a call of `execute`, as its option `_flow`."""

    function: Callable[..., Any]
    #: In their stored form; None for a worker's attempt.
    arguments: Answer | None
    is_stopping: Callable[[], bool] = bool
    #: The request in whose handler it is called.
    request: RequestScope | None = None


def attempt_of(tenant: str, operation: str, key: object, request: object, given: dict[str, Any], work: Callable[..., Any],
               finish_lazy: Finish = finish) -> Attempt:
    """The attempt for these options. `finish_lazy` is another one than `finish` if the work runs on an event loop."""
    given = dict(given)
    flow, database = given.pop("_flow", None), given.pop("transaction", None)
    if flow:
        return FlowAttempt((tenant, operation, key, request, given, work), flow, finish_lazy)
    if database is not None:
        return TransactionAttempt((tenant, operation, key, request, given, work), database, finish_lazy)
    return Attempt(tenant, operation, key, request, given, work)


class FlowAttempt(Attempt):
    """Any failure leaves the flow unfinished, unless it comes before the first step."""

    def __init__(self, call: tuple[Any, ...], flow: FlowCall, finish_lazy: Finish) -> None:
        refuse_open_transaction()
        super().__init__(*call)
        self._flow, self._finish = flow, finish_lazy
        if "resumes" in self.claim or "fingerprint" in self.claim:
            del self.claim["request"]
        if "resumes" not in self.claim:
            self.claim["flow"] = True

    def before_claim(self) -> None:
        if (request := self._flow.request) and request.only_flows:
            tenant, operation, key = self._address
            if isinstance(self.claim["key"], str) and self.claim.get("key_encoding") == "base64":
                with contextlib.suppress(ValueError):  # The node refuses it.
                    key = base64.b64decode(self.claim["key"])
            request.name_flow(tenant, operation, key)

    def run(self, run: Run, drive: Driver) -> Executed[Any]:
        journal = run._journal = Journal(run, self._flow.function, self._finish, is_async=self._finish is not finish)
        journal.is_stopping = self._flow.is_stopping
        journal.arguments = None if run._grant["flow"]["has_arguments"] else self._flow.arguments
        if crash_points.plan:
            crash_points.plan.note_attempt({**self.claim, "token": str(run.token)})

        def drive_to_end(run: Run) -> tuple[Any, list[Layer]]:
            try:
                ended = drive(run)
            except Handover as handover:
                discard(handover.pending)
                raise TypeError("a flow that returns an awaitable must be declared async") from None
            finally:
                journal.close()
            if journal.stop:
                raise journal.stop
            crash_points.reach("before the flow is recorded as ended")
            return ended

        return super().run(run, drive_to_end)

    def _fail(self, run: Run, error: BaseException) -> NoReturn:
        journal: Journal = run._journal
        if isinstance(journal.stop or error, crash_points.Crashed):
            raise InFlight({"reply": "in_flight", "detail": "the test has let the flow crash"}) from None
        if isinstance(journal.stop, (InFlight, InDoubt)) and "witness" in journal.stop.answer:  # The node has ended the claim.
            raise journal.stop

        if not journal.stop:
            if isinstance(error, StepRejected):
                answer = run._complete("rejected", error.value, self.options.retention_ms, value=error.value, of_step=True)
                raise Rejected({**answer, "reply": "rejected"}, error.value) from error.__cause__
            if isinstance(error, Reject) or (not isinstance(error, HapaxError) and self.options.rejected.matches(error)):
                self._obey(run, error, is_rejected=True)
        self._stop(run, journal.stop or error)

    def _stop(self, run: Run, error: BaseException) -> NoReturn:
        journal: Journal = run._journal
        is_ours = error is journal.stop or isinstance(error, NothingHappened)  # Another message may hold secrets.
        why = message(error) if is_ours else journal.cause or f"the flow raised {type(error).__name__}"
        try:
            run._end("release", reason=why)
        except (InFlight, InDoubt) as unfinished:
            if isinstance(error, Exception) and not isinstance(error, Mismatch):
                raise unfinished from error
        except HapaxError as unsure:
            if isinstance(error, Exception):
                raise InFlight({"reply": "in_flight", "detail": f"the flow is unfinished: {why}; then: {unsure}"}) from error
        if isinstance(error, NothingHappened):
            raise TryAgain({"reply": "try_again", "detail": why}) from error
        raise error


class TransactionAttempt(Attempt):
    """The work is one transaction, which it gets as `run.db`."""

    def __init__(self, call: tuple[Any, ...], database: Any, finish_lazy: Finish) -> None:
        refuse_open_transaction()
        call[4]["mark"] = False
        super().__init__(*call)
        self._database, self._finish = database_of(database), finish_lazy
        is_async = finish_lazy is not finish or inspect.iscoroutinefunction(self._annotated)
        if self._database.is_async != is_async or (is_async and finish_lazy is finish):
            raise BadValueError("transaction: the client, the work and the database must all be asynchronous, or none of them")
        if "repeat_within_ms" in self.claim or self.options.complete_on_commit:
            raise BadValueError("transaction must not be combined with repeat_within or complete_on_commit")
        self.claim["transaction"] = True

    def run(self, run: Run, drive: Driver) -> Executed[Any]:
        options = self.options
        codec = Codec(self.claim["operation"], options.rejected, options.retryable, options.encode, options.decode,
                      lambda layers, _: result_hint(self._annotated, layers), self._request.types)

        def work(handle: Any) -> End:
            run.db = handle
            try:
                return codec.success(*drive(run))
            except Handover as handover:
                discard(handover.pending)
                raise BadValueError("asynchronous work must be declared async") from None

        row = Row.of(run.step_key, self.claim, run._grant)
        once = Once(self._database, waiter(self._finish), row, work, codec.failure, self._writes)
        try:
            with self.working():
                end = once.run()
        except Mismatch:
            run._release("its row is of another request", nothing_happened=True)
            raise
        except BaseException as error:
            run._release(f"its transaction raised {type(error).__name__}")
            raise
        else:
            return self._record(run, end, once.cause)
        finally:
            run._over.set()

    def _record(self, run: Run, end: End, cause: Exception | None) -> Executed[Any]:
        if why := end.get("nothing_happened"):
            try:
                run._end("release", reason=why, unknown=False)
            except HapaxError as unsure:  # Another attempt may have taken the key over, and committed.
                raise InFlight({"reply": "in_flight", "detail": f"{why}; then: {unsure}"}) from cause
            raise TryAgain({"reply": "try_again", "detail": why}) from cause

        stored = {**{name: loaded(it) for name, it in end.items()}, "metadata": {"content_type": None, **end["metadata"]}}
        form, headers = form_in(end), end["metadata"].get("headers", ())
        try:
            answer = run._complete(end["outcome"], form, self.options.retention_ms, headers, None if form is NO_FORM else form)
        except Unrecorded as error:
            if error.reply != "unavailable":
                raise
            answer = error.answer  # The row has it, so no retry can run it again.
        try:
            return Executed(self.replay(stored).value, False, answer)
        except Rejected as refusal:
            raise refusal from cause
