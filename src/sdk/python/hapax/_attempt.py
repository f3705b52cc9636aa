"""One call of `execute`: what is fixed before the claim, and how the end of the work becomes an outcome.

All that can be refused is refused in the constructor, before the claim. After the work has begun, every path ends the claim."""

import contextlib
import contextvars
import logging
import sys
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from importlib import import_module
from typing import Any, Final, NoReturn

from . import _transactions
from ._doubt import is_due, of_answer
from ._first_sent import first_sent_members, queued_at_members
from ._forms import loaded
from ._hints import result_hint
from ._joined import REMEDY, is_of_one_step
from ._lazy import Finish, Layer, restore
from ._options import take_options
from ._rebuild import rebuild
from ._recover import Resolver
from ._request import request_of
from ._result import ITERATORS, LAYERS_HEADER, NO_FORM, TAGS_HEADER, TYPES_HEADER, form_of, headers_of, success_form, typed_result
from ._revisions import revision_members
from ._run import Executed, Run, T, unpack
from ._scope import note_claim
from ._tags import unpack_tag
from ._text import message
from ._traits import BYTES
from ._transactions.writes import Writes
from .errors import Answer, HapaxError, InDoubt, InFlight, Mismatch, NothingHappened, Reject, Rejected, Spent, TryAgain, Unrecorded

_log = logging.getLogger("hapax")
_REFUSAL_BYTES_MAX: Final = 32 << 10  # Fits into a result even if every byte is escaped.

#: The attempts whose work has led to the code that runs now.
_enclosing: contextvars.ContextVar[tuple[Attempt, ...]] = contextvars.ContextVar("hapax_enclosing", default=())

#: If a caller sets this list, it gets the exceptions that have left a key in doubt.
left_doubt: contextvars.ContextVar[list[BaseException] | None] = contextvars.ContextVar("hapax_left_doubt", default=None)

#: The attempts whose success waits for a commit, by their address.
_uncommitted: dict[tuple[Any, ...], Attempt] = {}
#: Only the context that has set a variable can reset it. A pooled thread serves many requests, but each has its own context.
_context_probe: contextvars.ContextVar[None] = contextvars.ContextVar("hapax_context_probe")

#: Runs the work to its end; returns its value, and the lazy layers that were around it.
Driver = Callable[[Run], tuple[Any, list[Layer]]]


@dataclass(frozen=True)
class Awaited(Executed[T]):
    """The outcome of work that returned an awaitable or a future: `pending` are those layers."""

    pending: tuple[Layer, ...]


class Handover(BaseException):
    """Raised by work that goes on elsewhere. The claim stays held, and the catcher must call `resume`."""

    resume: Callable[[Driver], Executed[Any]]

    def __init__(self, pending: object) -> None:
        super().__init__()
        self.pending = pending


class Attempt:
    """A checked call. It holds copies of key and request, so the caller may change them afterwards."""

    def __init__(self, tenant: str, operation: str, key: object, request: object, given: dict[str, Any],
                 work: Callable[..., Any]) -> None:
        members = dict(given)
        self._annotated = getattr(work, "__hapax_function__", work)
        self.options = take_options(members)
        members.update(revision_members(members) | first_sent_members(members) | queued_at_members(members.pop("queued_at", None)))
        self._request = request_of(request, members.get("fields"))
        key = bytes(key) if isinstance(key, BYTES) else str(key) if isinstance(key, uuid.UUID) else key
        self.claim: Answer = {"tenant": tenant, "operation": operation, "key": key, "request": self._request, **members}
        if self._request.claimed_types:
            self.claim["types"] = self._request.claimed_types
        raw_key = key.encode(errors="replace") if isinstance(key, str) else key
        self._address = (self.claim["tenant"] or "default", operation, raw_key)
        self._is_working = self._awaits_commit = False
        self._context_token = _context_probe.set(None)
        self._earlier = earlier if (earlier := _uncommitted.get(self._address)) and earlier._is_of_this_context() else None
        self._outcome: Callable[[], Executed[Any]] | None = None

        self._writes = Writes()
        _transactions.install()
        if self.options.complete_on_commit and "django.db" in sys.modules and sys.modules["django.conf"].settings.configured:
            import_module("._transactions.django", __package__).join_open(self._writes)
        note_claim()

    @property
    def is_nested(self) -> bool:
        """Whether this caller holds the same key, at any revision, and so would wait for itself."""
        return bool(self._earlier) or any(outer._is_working and outer._address == self._address for outer in _enclosing.get())

    def _is_of_this_context(self) -> bool:
        try:
            _context_probe.reset(self._context_token)
        except (ValueError, RuntimeError):
            return False
        self._context_token = _context_probe.set(None)
        return True

    def before_claim(self) -> None:
        """Does what must precede each claim. It may block."""

    def repeat(self) -> Executed[Any] | None:
        """The result of the same call by this very caller, whose transaction is still open. It sees its own writes."""
        earlier = self._earlier
        if not earlier or not earlier._outcome or earlier.claim.get("revision") != self.claim.get("revision"):
            return None
        return earlier._outcome() if repr(earlier._request) == repr(self._request) else None  # In Python, 1 equals True.

    def replay(self, answer: Answer) -> Executed[Any]:
        """The stored outcome."""
        stored_types = _header(answer, TYPES_HEADER)
        if stored_types and self._request.types and stored_types != self._request.types:
            detail = "the key was used for a request with the same JSON form, but other types"
            raise Mismatch({"reply": "mismatch", "definite": True, "fields": [], "detail": detail})
        is_omitted = "result_omitted" in answer
        value = None if is_omitted else unpack(answer, "result", "json" in (answer["metadata"]["content_type"] or ""))
        if answer["outcome"] != "success":
            raise Rejected({**answer, "reply": answer["outcome"]}, value)
        if is_omitted:
            raise Spent({**answer, "reply": "spent", "detail": "it ran, and its result was not kept"})
        layers = [Layer(name) for name in (_header(answer, LAYERS_HEADER) or "").split()]
        if self._has_hook:
            return _executed(self._decoded(value), True, answer, layers)
        try:
            value = rebuild(value, unpack_tag(_header(answer, TAGS_HEADER)), result_hint(self._annotated, layers))
        except Exception as error:
            detail = "it ran, but its stored result does not fit the return annotation: give added fields a default"
            raise Spent({**answer, "reply": "spent", "detail": detail}, value) from error
        return _executed(value, True, answer, layers)

    def recover(self, call: Callable[..., Answer], in_doubt: Answer, finish: Finish) -> bool:
        """Looks the doubt up if that is due; returns whether to claim again."""
        options = self.options
        if not options.recovery or not is_due(in_doubt, options.recovery.after) or self.is_nested:
            return False
        if in_doubt.get("revision") != self.claim.get("revision"):  # The lookup would answer for another request.
            return False
        traced = partial(call, traceparent=self.claim["traceparent"])
        resolver = Resolver(traced, "recover", finish, options.encode, options.retention_ms, self._request.types)
        _, was_sent = resolver.resolve(of_answer(self.claim, in_doubt), options.recovery.lookup)
        return was_sent

    def run(self, run: Run, drive: Driver) -> Executed[Any]:
        """Runs the work under the claim, and ends the claim."""
        entered, is_handed_over = _enclosing.set((*_enclosing.get(), self)), False
        self._is_working = True
        try:
            try:
                with self._writes.entered():
                    value, layers = drive(run)
            except Handover as handover:
                handover.resume, is_handed_over = lambda rest: self.run(run, rest), True
                raise
            except BaseException as error:
                self._fail(run, error)
            return self._succeed(run, value, layers)
        finally:
            _enclosing.reset(entered)
            if not is_handed_over:
                self._is_working = self._writes.is_working = False
                if not self._awaits_commit:
                    run._over.set()

    @contextlib.contextmanager
    def working(self) -> Iterator[None]:
        """Around work that ends its claim in its own way."""
        entered, self._is_working = _enclosing.set((*_enclosing.get(), self)), True
        try:
            with self._writes.entered():
                yield
        finally:
            _enclosing.reset(entered)
            self._is_working = self._writes.is_working = False

    def _succeed(self, run: Run, value: Any, layers: list[Layer]) -> Executed[Any]:
        options = self.options
        try:
            form = success_form(self.claim["operation"], value, options.encode)
        except BaseException as error:
            run._release("the work did not finish")
            _note_doubt(run, error)
            raise
        tag = None
        if form is not NO_FORM and not self._has_hook:
            value, tag = typed_result(value, form, result_hint(self._annotated, layers))
        if_unrecorded = restore(value, [it for it in layers if it in ITERATORS])
        headers = headers_of(self._request.types, layers, tag)
        complete = partial(run._complete, "success", form, options.retention_ms, headers, if_unrecorded)

        def outcome(replayed: bool, answer: Answer) -> Executed[Any]:
            given = self._decoded(loaded(form)) if self._has_hook and form is not NO_FORM else value
            return _executed(given, replayed, answer, layers)

        # A success is recorded only when the work is over, and it is not while its writes can be rolled back.
        self._writes.is_working = False
        if not self._writes.is_pending:
            return outcome(False, complete())
        self._outcome = partial(outcome, True, {"reply": "awaits_commit"})
        self._awaits_commit, _uncommitted[self._address] = True, self
        self._writes.then(partial(self._end_with_transaction, run, complete))
        return outcome(False, {"reply": "awaits_commit"})

    def _end_with_transaction(self, run: Run, complete: Callable[[], Answer], has_committed: bool) -> None:
        _uncommitted.pop(self._address, None)
        try:
            if has_committed:
                complete()
            else:
                run._over.set()
                run._release("its transaction was rolled back")
        except HapaxError as error:  # The caller has its result, and the commit stands.
            _log.error("%s has committed, but its result is not recorded: %s", self.claim["operation"], error)
        finally:
            run._over.set()

    def _fail(self, run: Run, error: BaseException) -> NoReturn:
        options = self.options
        is_stated = isinstance(error, (Reject, NothingHappened))
        is_rejected = isinstance(error, Reject) or (not is_stated and options.rejected.matches(error))
        is_verdict = is_stated or is_rejected or options.retryable.matches(error)

        # A key is released or closed only on the word of the whole work.
        if is_verdict and not is_of_one_step(error, self._writes):
            self._obey(run, error, is_rejected)

        why = f"the work raised {type(error).__name__}"  # Not its message, which may hold secrets.
        why += f", but {REMEDY}" if is_verdict else ""
        run._release(why)
        if run._marked == "no" and is_stated:
            raise TryAgain({"reply": "try_again", "detail": why}) from error
        _note_doubt(run, error)

        # What another call or one step has raised must not pass for the end of this call.
        if is_stated and "repeat_within_ms" in self.claim:
            raise InFlight({"reply": "in_flight", "detail": f"a retry runs it again: {why}"}) from error
        if is_stated:
            raise InDoubt({"reply": "in_doubt", "token": str(run.token), "detail": why}) from error
        if isinstance(error, HapaxError):
            raise Unrecorded({"reply": "unrecorded", "detail": f"the work raised {message(error, show=repr)}"}) from error
        raise error

    def _obey(self, run: Run, error: BaseException, is_rejected: bool) -> NoReturn:
        if isinstance(error, Reject):
            self._reject(run, error, error.args[0] if error.args else None)
        if isinstance(error, NothingHappened):
            run._release(message(error), nothing_happened=True)
            raise TryAgain({"reply": "try_again", "detail": message(error, _REFUSAL_BYTES_MAX)}) from error
        if is_rejected:
            self._reject(run, error, {"error": type(error).__name__, "message": message(error, _REFUSAL_BYTES_MAX)})
        run._release(f"the work raised {type(error).__name__}, which is retryable", nothing_happened=True)
        raise error

    def _reject(self, run: Run, error: BaseException, why: object) -> NoReturn:
        form = form_of(self.claim["operation"], why)
        value = why if form is NO_FORM else form
        answer = run._complete("rejected", form, self.options.retention_ms, headers_of(self._request.types, []), value)
        raise Rejected({**answer, "reply": "rejected"}, value) from error

    @property
    def _has_hook(self) -> bool:
        return self.options.encode is not None or self.options.decode is not None

    def _decoded(self, form: Any) -> Any:
        return self.options.decode(form) if self.options.decode else form


def _note_doubt(run: Run, error: BaseException) -> None:
    if run._marked != "no" and "flow" not in run._grant and (errors := left_doubt.get()) is not None:
        errors.append(error)


def _executed(value: Any, replayed: bool, answer: Answer, layers: list[Layer]) -> Executed[Any]:
    value = restore(value, [layer for layer in layers if layer in ITERATORS])
    pending = tuple(layer for layer in layers if layer not in ITERATORS)
    return Awaited(value, replayed, answer, pending) if pending else Executed(value, replayed, answer)


def _header(answer: Answer, name: str) -> str | None:
    return dict(answer["metadata"].get("headers") or ()).get(name)
