"""One call of `execute`: what is fixed before the claim, and how the end of the work becomes an outcome.

All that can be refused is refused in the constructor, before the claim. After the work has begun, every path ends the claim."""

import contextvars
import json
import logging
import uuid
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final, NoReturn

from ._forms import BYTES, result_json, to_json
from ._lazy import Layer, check_finished, restore
from ._options import take_options
from ._request import request_of
from ._run import NO_FORM, Executed, Run, T, unpack
from ._text import message
from .errors import Answer, HapaxError, Mismatch, NothingHappened, Reject, Rejected, Spent, TryAgain, Unrecorded

_log = logging.getLogger("hapax")
# Headers in the metadata of an outcome. Older versions and other languages ignore them.
_TYPES_HEADER: Final = "hapax-python-request-types"
_LAYERS_HEADER: Final = "hapax-python-lazy"
_ITERATORS: Final = (Layer.ITERATOR, Layer.ASYNC_ITERATOR)
_REFUSAL_BYTES_MAX: Final = 32 << 10  # Fits into a result even if every byte is escaped.

#: The attempts whose work has led to the code that runs now.
_enclosing: contextvars.ContextVar[tuple["Attempt", ...]] = contextvars.ContextVar("hapax_enclosing", default=())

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
        self._request = request_of(request, members.get("fields"))
        key = bytes(key) if isinstance(key, BYTES) else str(key) if isinstance(key, uuid.UUID) else key
        self.claim: Answer = {"tenant": tenant, "operation": operation, "key": key, "request": self._request.form, **members}
        raw_key = key.encode(errors="replace") if isinstance(key, str) else key
        self._address = (self.claim["tenant"] or "default", operation, raw_key)
        self._is_working = False

    @property
    def is_nested(self) -> bool:
        """Whether this call is made by work that holds the same key, and so would wait for itself."""
        return any(outer._is_working and outer._address == self._address for outer in _enclosing.get())

    def replay(self, answer: Answer) -> Executed[Any]:
        """The stored outcome."""
        stored_types = _header(answer, _TYPES_HEADER)
        if stored_types and self._request.types and stored_types != self._request.types:
            detail = "the key was used for a request with the same JSON form, but other types"
            raise Mismatch({"reply": "mismatch", "definite": True, "fields": [], "detail": detail})
        is_omitted = "result_omitted" in answer
        value = None if is_omitted else unpack(answer, "result", "json" in (answer["metadata"]["content_type"] or ""))
        if answer["outcome"] != "success":
            raise Rejected({**answer, "reply": answer["outcome"]}, value)
        if is_omitted:
            raise Spent({**answer, "reply": "spent", "detail": "it ran, and its result was not kept"})
        names = (_header(answer, _LAYERS_HEADER) or "").split()
        return _executed(self._decoded(value), True, answer, [Layer(name) for name in names])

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
                run._over.set()

    def _succeed(self, run: Run, value: Any, layers: list[Layer]) -> Executed[Any]:
        options = self.options
        try:
            encoded = self._converted(options.encode, value) if options.encode else value
            check_finished(value if encoded is NO_FORM else encoded)
        except BaseException:
            run._release("the work did not finish")
            raise
        form = NO_FORM if encoded is NO_FORM else self._converted(_stored_form, encoded)
        has_hook = options.encode is not None or options.decode is not None
        keeps_own = form is NO_FORM or not (has_hook or _is_plain(value))
        if_unrecorded = restore(value if keeps_own or has_hook else form, [it for it in layers if it in _ITERATORS])
        answer = run._complete("success", form, options.retention_ms, self._headers(layers), if_unrecorded)
        return _executed(value if keeps_own else self._decoded(form), False, answer, layers)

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
        if isinstance(error, HapaxError):  # That of another call must not pass for the end of this one.
            raise Unrecorded({"reply": "unrecorded", "detail": f"the work raised {message(error, show=repr)}"}) from error
        raise error

    def _reject(self, run: Run, error: BaseException, why: object) -> NoReturn:
        form = self._converted(_stored_form, why)
        value = why if form is NO_FORM else form
        answer = run._complete("rejected", form, self.options.retention_ms, self._headers([]), value)
        raise Rejected({**answer, "reply": "rejected"}, value) from error

    def _converted(self, convert: Callable[[Any], Any], value: object) -> Any:
        try:
            return convert(value)
        except Exception as error:
            _log.error("the result of %s is not kept, and retries get none: %s", self.claim["operation"], message(error))
            return NO_FORM

    def _decoded(self, form: Any) -> Any:
        return self.options.decode(form) if self.options.decode else form

    def _headers(self, layers: list[Layer]) -> list[tuple[str, str]]:
        headers = {_TYPES_HEADER: self._request.types, _LAYERS_HEADER: " ".join(layer.value for layer in layers)}
        return [(name, value) for name, value in headers.items() if value]


def _stored_form(value: object) -> Any:
    return bytes(value) if isinstance(value, BYTES) else json.loads(result_json(value))


def _is_plain(value: object) -> bool:
    """Whether `json` writes it. The first caller gets any other value as it is: programs rely on its type."""
    try:
        return isinstance(value, BYTES) or bool(to_json(value))
    except (TypeError, ValueError):
        return False


def _executed(value: Any, replayed: bool, answer: Answer, layers: list[Layer]) -> Executed[Any]:
    value = restore(value, [layer for layer in layers if layer in _ITERATORS])
    pending = tuple(layer for layer in layers if layer not in _ITERATORS)
    return Awaited(value, replayed, answer, pending) if pending else Executed(value, replayed, answer)


def _header(answer: Answer, name: str) -> str | None:
    return dict(answer["metadata"].get("headers") or ()).get(name)
