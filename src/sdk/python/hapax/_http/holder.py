"""The claim of a request, from its grant to its end.

The handler's response is taken where the middleware stands. The claim ends later, when the application has finished the request:
its hooks, its outer middleware, its transaction and its stream. A failure until then is a crash."""

import asyncio
import logging
import threading
from collections.abc import Iterable
from typing import NamedTuple

from .._clock import now
from .._joined import is_of_one_step
from .._run import Run
from .._scope import RequestScope
from .._text import message, shown_tenant
from .._turn import take_seat
from ..errors import HapaxError, NothingHappened, Unavailable
from . import called_flows, refusals
from .buffer import Buffer
from .execution import Execution
from .raised import Raised
from .response import Headers, Response
from .route import Route

_log = logging.getLogger("hapax")


class _Failure(NamedTuple):
    why: str
    nothing_happened: bool = False


class Holder:
    """While `is_open`, one of `end`, `fail` and `release` must follow. These block, and only the first has an effect."""

    def __init__(self, route: Route) -> None:
        self.route = route
        #: None while the request has no claim.
        self.execution: Execution | None = None
        #: The handler's response, once it is taken.
        self.response: Buffer | None = None
        #: To be entered around the handler.
        self.scope = RequestScope(self._note_claim, self._name_flow, route.only_flows)
        #: Whether an earlier attempt has called a flow.
        self.has_earlier_flows = False
        self._flows: list[str] = []
        self._is_stored = False
        self._context = ""
        self._called = 0.0
        self._responses_begun = 0
        self._may_be_raised = False
        self._failure: _Failure | None = None
        self._ending = threading.RLock()  # A second caller waits, so that no answer overtakes the end.

    @property
    def is_open(self) -> bool:
        """Whether there is a claim to end."""
        return bool(self._context)

    def buffer(self, status: int, headers: Iterable[tuple[str, str]]) -> Buffer:
        """For the response whose status the handler has just given."""
        self._responses_begun += 1
        return Buffer(status, headers, self._called, self.execution._keep_renewing if self.execution else None)

    def take(self, buffer: Buffer, raised: Raised | None, may_hide_exceptions: bool = False, not_run: str | None = None) -> None:
        """Takes the handler's response, which was made of `raised`.

        With `may_hide_exceptions`, any 5xx may stand for a crash. `not_run` says why the framework did not call the handler."""
        self.response = buffer
        self._may_be_raised = raised is not None or (may_hide_exceptions and buffer.status >= 500)
        self._failure = self._failure_of(buffer, raised, not_run)

    def has_failed(self, status: int) -> bool:
        """Whether the taken response will not be recorded, now that the client gets this status."""
        return self._failure is not None or self._is_replaced_by(status)

    def answer_early(self) -> None:
        """The response is about to go out while the claim is open.

        A webhook's sender does not repeat what got a 2xx. So with `on_failure="retry"` too, a failure from now on leaves doubt."""
        execution = self.execution
        if execution and self.is_open and self.response and self.response.status < 300 and execution._marked != "yes":
            try:
                Run.mark(execution)
            except HapaxError as error:
                _log.error("%s: the mark is not set: %s", self, error)
                execution._marked = "yes"

    def end(self, status: int | None = None) -> Response | None:
        """Records the taken response; returns another if that is to be sent instead. `status` is what the client gets."""
        if (buffer := self.response) is None:
            return None
        if failure := self._failure or self._late_failure(buffer, status):
            self.release(*failure)
            return None
        with self._ending:
            return self._record(self.execution, buffer) if self.execution and self.is_open else None

    def fail(self, error: BaseException) -> None:
        """Ends the claim of a request that raised an exception."""
        self.release(*self._failure or (_why(error), not self._responses_begun and self._means_nothing_happened(error)))

    def release(self, why: str, nothing_happened: bool = False) -> None:
        """Ends the claim without a response."""
        with self._ending:
            if self.execution and self.is_open:
                self._context = ""
                self._release(self.execution, _Failure(why, nothing_happened))

    def __str__(self) -> str:
        if (held := self.execution) is None:
            return self.route.operation
        return f"{self.route.operation} in {shown_tenant(held.tenant)}, key {held.key!r}, token {held.token}"

    def _note_claim(self) -> None:
        if self.execution:
            self.execution._has_begun = True

    def _name_flow(self, tenant: str, operation: str, key: object) -> None:
        """Rule: the checkpoint names a flow before its claim, as long as a retry may run the handler. Raises Unavailable."""
        if not self.execution or (entry := called_flows.entry_of(tenant, operation, key)) is None:
            return
        if seat := take_seat():  # Its batch must not wait for a thread that waits for the lock.
            seat.leave()

        with self._ending:
            if self._is_stored or entry in self._flows:
                return
            flows = called_flows.with_entry(self._flows, entry)
            try:
                self.execution._renew(checkpoint=called_flows.checkpoint_of(flows))
            except HapaxError as error:
                detail = f"the request's checkpoint is not confirmed: {error}"
                raise Unavailable({"reply": "unavailable", "detail": detail}) from error
            self._flows = flows

    def _overrule(self, status: int, headers: Headers) -> Response | None:
        """What a node sends in the place of a response, for the flows of earlier attempts.

        The end of the claim cannot decide that: some responses leave before it, and others are never recorded."""
        if not self.has_earlier_flows or not self.execution:
            return None
        http = {**Response(status, headers)._to_wire(is_whole=False), "begun": self.execution._has_begun}
        try:
            answer = self.execution._judge(context=self._context, route=self.route.rules, http=http)
        except HapaxError as error:
            _log.warning("%s: a request is refused, because its flows cannot be looked up: %s", self, error)
            return refusals.unavailable()
        return Response._from_wire(answer["http"]) if "http" in answer else None

    def _hold(self, execution: Execution, context: str) -> None:
        self.execution = self.scope.execution = execution
        self._context = context
        self._called = now()
        self._flows = called_flows.entries_in(execution.last_checkpoint) if self.route.only_flows else []
        self.has_earlier_flows = bool(self._flows)

    def _record(self, execution: Execution, buffer: Buffer) -> Response | None:
        context, self._context = self._context, ""
        http = {**buffer.to_wire(), "raised": self._may_be_raised}
        if execution._has_begun:
            http["begun"] = True
        try:
            answer = execution._end("http/end", context=context, route=self.route.rules, http=http)
        except Unavailable as error:
            _log.warning("%s: the response is not recorded yet, and is offered for an hour: %s", self, error)
            return None
        except Exception as error:
            _log.error("%s: the response is not recorded: %s", self, error)
            answer = error.answer if isinstance(error, HapaxError) else {}
            if answer.get("reply") not in ("fenced", "conflict"):
                self._release(execution, _Failure("its response was refused"))
        finally:
            execution._over.set()

        self._is_stored = answer.get("reply") == "completed"
        if answer.get("outcome") == "in_doubt":
            _log.warning("%s: the key is in doubt after status %s", self, buffer.status)
        return Response._from_wire(answer["http"]) if "http" in answer else None

    def _release(self, execution: Execution, failure: _Failure) -> None:
        execution._over.set()
        if not failure.nothing_happened and execution._marked == "yes" and self.route.repeat_within_ms is None:
            _log.warning("%s: the key is in doubt: %s", self, failure.why)
        execution._release(*failure)

    def _failure_of(self, buffer: Buffer, raised: Raised | None, not_run: str | None) -> _Failure | None:
        outcomes = self.route.rules.get("outcomes", {})
        if self._responses_begun > 1:  # WSGI lets an error replace a response.
            return _Failure(_why(raised.error) if raised else "the handler replaced its response")
        if buffer.states_outcome:
            return None
        if raised and self._means_nothing_happened(raised.error):
            return _Failure(_why(raised.error), nothing_happened=True)
        if not_run and str(buffer.status) not in outcomes:
            has_begun = self.execution is not None and self.execution._has_begun
            return _Failure(f"{not_run}, after the work had begun" if has_begun else not_run, nothing_happened=not has_begun)
        if raised and isinstance(raised.error, NothingHappened):
            return _Failure("one step of the handler raised NothingHappened")
        if raised and raised.is_crash(buffer.status, outcomes):
            return _Failure(f"{_why(raised.error)}, which became status {buffer.status}")
        return None

    def _late_failure(self, buffer: Buffer, status: int | None) -> _Failure | None:
        if status and self._is_replaced_by(status):
            return _Failure(f"status {buffer.status} became {status} after the handler had returned")
        if buffer.is_broken:
            return _Failure("the response broke off")
        if buffer.is_cut_short:
            return _Failure("the response was shorter than its Content-Length")
        if not buffer.is_whole:
            return _Failure("the stream was cancelled before its end")
        return None

    def _is_replaced_by(self, status: int) -> bool:
        """Whether a success has become an error, a refusal a 5xx, or a 2xx a redirect."""
        return self.response is not None and status != 304 and status // 100 > self.response.status // 100

    def _means_nothing_happened(self, error: BaseException | None) -> bool:
        is_verdict = isinstance(error, NothingHappened) or (error is not None and self.route.retryable.matches(error))
        return error is not None and is_verdict and not is_of_one_step(error, self.scope)


def _why(error: BaseException | None) -> str:
    if isinstance(error, NothingHappened):  # The message of another exception may hold secrets.
        return message(error)
    if isinstance(error, asyncio.CancelledError):
        return "the request was cancelled, as when an outer middleware fails"
    return f"the handler raised {'an exception' if error is None else type(error).__name__}"
