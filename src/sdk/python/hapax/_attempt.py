"""One call of `execute`: what is fixed before the claim, and how the end of the work becomes an outcome.

All that can be refused is refused in the constructor, before the claim. After the work has begun, every path ends the claim."""

import contextvars
import logging
import uuid
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any, Final, NoReturn

from ._doubt import is_due, of_answer
from ._first_sent import first_sent_members
from ._forms import BYTES, to_json
from ._lazy import Finish, Layer, restore
from ._options import take_options
from ._recover import Resolver
from ._request import request_of
from ._result import ITERATORS, LAYERS_HEADER, NO_FORM, TYPES_HEADER, form_of, headers_of, success_form
from ._revisions import revision_members
from ._run import Executed, Run, T, unpack
from ._text import message
from ._transaction import after_commit, connections_to_follow
from .errors import Answer, HapaxError, Mismatch, NothingHappened, Reject, Rejected, Spent, TryAgain, Unrecorded

_log = logging.getLogger("hapax")
_REFUSAL_BYTES_MAX: Final = 32 << 10  # Fits into a result even if every byte is escaped.

#: The attempts whose work has led to the code that runs now.
_enclosing: contextvars.ContextVar[tuple["Attempt", ...]] = contextvars.ContextVar("hapax_enclosing", default=())

#: If a caller sets this list, it gets the exceptions that have left a key in doubt.
left_doubt: contextvars.ContextVar[list[BaseException] | None] = contextvars.ContextVar("hapax_left_doubt", default=None)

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

    def __init__(self, tenant: str, operation: str, key: object, request: object, given: dict[str, Any]) -> None:
        members = dict(given)
        self.options = take_options(members)
        members.update(revision_members(members) | first_sent_members(members))
        self._request = request_of(request, members.get("fields"))
        key = bytes(key) if isinstance(key, BYTES) else str(key) if isinstance(key, uuid.UUID) else key
        self.claim: Answer = {"tenant": tenant, "operation": operation, "key": key, "request": self._request.form, **members}
        raw_key = key.encode(errors="replace") if isinstance(key, str) else key
        self._address = (self.claim["tenant"] or "default", operation, raw_key)
        self._is_working = self._awaits_commit = False
        self._connections = connections_to_follow(self.options.complete_on_commit)

    @property
    def is_nested(self) -> bool:
        """Whether this call is made by work that holds the same key, at any revision, and so would wait for itself."""
        return any(outer._is_working and outer._address == self._address for outer in _enclosing.get())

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
        names = (_header(answer, LAYERS_HEADER) or "").split()
        return _executed(self._decoded(value), True, answer, [Layer(name) for name in names])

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
                self._is_working = False
                if not self._awaits_commit:
                    run._over.set()

    def _succeed(self, run: Run, value: Any, layers: list[Layer]) -> Executed[Any]:
        options = self.options
        try:
            form = success_form(self.claim["operation"], value, options.encode)
        except BaseException:
            run._release("the work did not finish")
            raise
        has_hook = options.encode is not None or options.decode is not None
        keeps_own = form is NO_FORM or not (has_hook or _is_plain(value))
        if_unrecorded = restore(value if keeps_own or has_hook else form, [it for it in layers if it in ITERATORS])
        headers = headers_of(self._request.types, layers)
        complete = partial(run._complete, "success", form, options.retention_ms, headers, if_unrecorded)
        answer = self._complete_on_commit(run, complete) if any(it.in_atomic_block for it in self._connections) else complete()
        return _executed(value if keeps_own else self._decoded(form), False, answer, layers)

    def _complete_on_commit(self, run: Run, complete: Callable[[], Answer]) -> Answer:
        """Keeps the claim until the transaction ends. A rollback is a failure of the work."""

        def committed() -> None:
            try:
                complete()
            except HapaxError as error:  # The caller has its result, and the commit stands.
                _log.error("%s has committed, but its result is not recorded: %s", self.claim["operation"], error)
            finally:
                run._over.set()

        def rolled_back() -> None:
            run._over.set()
            run._release("its transaction was rolled back")

        after_commit([it for it in self._connections if it.in_atomic_block], committed, rolled_back)
        self._awaits_commit = True
        return {"reply": "awaits_commit"}

    def _fail(self, run: Run, error: BaseException) -> NoReturn:
        options = self.options
        if isinstance(error, Reject):
            self._reject(run, error, error.args[0] if error.args else None)
        if isinstance(error, NothingHappened):
            run._release(message(error), nothing_happened=True)
            raise TryAgain({"reply": "try_again", "detail": message(error, _REFUSAL_BYTES_MAX)}) from error
        if options.rejected.matches(error):
            self._reject(run, error, {"error": type(error).__name__, "message": message(error, _REFUSAL_BYTES_MAX)})
        if options.retryable.matches(error):
            run._release(f"the work raised {type(error).__name__}, which is retryable", nothing_happened=True)
            raise error
        run._release(f"the work raised {type(error).__name__}")  # Not its message, which may hold secrets.
        if run._marked != "no" and (errors := left_doubt.get()) is not None:
            errors.append(error)
        if isinstance(error, HapaxError):  # That of another call must not pass for the end of this one.
            raise Unrecorded({"reply": "unrecorded", "detail": f"the work raised {message(error, show=repr)}"}) from error
        raise error

    def _reject(self, run: Run, error: BaseException, why: object) -> NoReturn:
        form = form_of(self.claim["operation"], why)
        value = why if form is NO_FORM else form
        answer = run._complete("rejected", form, self.options.retention_ms, headers_of(self._request.types, []), value)
        raise Rejected({**answer, "reply": "rejected"}, value) from error

    def _decoded(self, form: Any) -> Any:
        return self.options.decode(form) if self.options.decode else form


def _is_plain(value: object) -> bool:
    """Whether `json` writes it. The first caller gets any other value as it is: programs rely on its type."""
    try:
        return isinstance(value, BYTES) or bool(to_json(value))
    except (TypeError, ValueError):
        return False


def _executed(value: Any, replayed: bool, answer: Answer, layers: list[Layer]) -> Executed[Any]:
    value = restore(value, [layer for layer in layers if layer in ITERATORS])
    pending = tuple(layer for layer in layers if layer not in ITERATORS)
    return Awaited(value, replayed, answer, pending) if pending else Executed(value, replayed, answer)


def _header(answer: Answer, name: str) -> str | None:
    return dict(answer["metadata"].get("headers") or ()).get(name)
