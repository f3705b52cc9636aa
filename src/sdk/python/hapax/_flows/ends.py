"""How a step has ended, in the one form that the node, the row of a transaction and every attempt get.

An end has the members of `ended` in the HTTP API. So the attempt that ran a step gets the same value as those that replay it.
Its result stays `Written` until it is sent, since the flow may change its own copy before that."""

import base64
import inspect
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from .._forms import Written
from .._joined import is_of_one_step
from .._lazy import Layer, restore
from .._options import ExceptionFilter, Hook
from .._rebuild import rebuild
from .._result import ITERATORS, LAYERS_HEADER, NO_FORM, TAGS_HEADER, form_of, headers_of, members_of, success_form, typed_result
from .._run import unpack
from .._scope import Scope
from .._tags import Tag, tag_of, unpack_tag
from .._text import message
from .._traits import BYTES
from ..errors import Answer, NothingHappened, Reject, Rejected, TryAgain

End = Answer

_REFUSAL_BYTES_MAX = 4 << 10  # All results of a flow share one limit.


class StepRejected(Rejected):
    """The refusal of a step, within its flow."""


@dataclass(frozen=True)
class Codec:
    """Makes the ends of one step, and reads them. `hint` gives the type of its result, which has these layers and this tag."""

    name: str
    rejected: ExceptionFilter
    retryable: ExceptionFilter
    encode: Hook
    decode: Hook
    hint: Callable[[Sequence[Layer], Tag], Any]
    request_types: str | None = None

    def success(self, value: Any, layers: list[Layer]) -> End:
        """Its result is omitted if it cannot be stored. Raises TypeError if a part of it is work that has not run."""
        form, tag = success_form(self.name, value, self.encode), None
        if form is not NO_FORM and not isinstance(form, BYTES) and not (self.encode or self.decode):
            is_plain = isinstance(form, Written) and form.was_plain
            tag = typed_result(value, form, self.hint(layers, None if is_plain else tag_of(value)))[1]
        return _end("success", form, headers_of(self.request_types, [it for it in layers if it in ITERATORS], tag))

    def failure(self, error: BaseException, scope: Scope) -> End | None:
        """None if the outcome is unknown."""
        is_stated = isinstance(error, (Reject, NothingHappened))
        is_rejected = isinstance(error, Reject) or (not is_stated and self.rejected.matches(error))
        if not (is_stated or is_rejected or self.retryable.matches(error)) or is_of_one_step(error, scope):
            return None
        if not is_rejected:
            return nothing_happened(message(error) if is_stated else f"it raised {type(error).__name__}")

        why = {"error": type(error).__name__, "message": message(error, _REFUSAL_BYTES_MAX)}
        stated = error.args[0] if error.args else None
        return _end("rejected", form_of(self.name, stated if is_stated else why), headers_of(self.request_types, []))

    def value(self, end: End, cause: BaseException | None = None) -> Any:
        """What the step returns. Raises its refusal, or TryAgain."""
        if "nothing_happened" in end:
            raise TryAgain({"reply": "try_again", "detail": f"{self.name}: {end['nothing_happened']}"}) from cause
        form = form_in(end)
        if end["outcome"] == "rejected":
            raise StepRejected({"reply": "rejected", "detail": f"the step {self.name} was refused"}, form) from cause

        headers = dict(end["metadata"].get("headers") or ())
        layers = [Layer(name) for name in headers.get(LAYERS_HEADER, "").split()]
        if self.encode or self.decode:
            return restore(self.decode(form) if self.decode else form, layers)
        tag = unpack_tag(headers.get(TAGS_HEADER))
        return restore(rebuild(form, tag, self.hint(layers, tag)), layers)


def nothing_happened(why: str) -> End:
    return {"nothing_happened": why}


def form_in(end: End) -> Any:
    """JSON types, bytes or NO_FORM. A verdict without a result gives None."""
    if "result_omitted" in end:
        return NO_FORM
    is_json = "json" in (end["metadata"].get("content_type") or "")
    is_empty = end.get("result") == "" and end.get("result_encoding") == "utf-8" and not is_json
    return None if is_empty else unpack(end, "result", is_json)


def _end(outcome: str, form: Any, headers: Sequence[tuple[str, str]]) -> End:
    end = {"outcome": outcome, "metadata": {}, **members_of(form, headers, keep=True)}
    if isinstance(end.get("result"), bytes):
        end.update(result=base64.b64encode(end["result"]).decode(), result_encoding="base64")
        end["metadata"]["content_type"] = "application/octet-stream"
    return end


def class_named(tag: Tag, function: Callable[..., Any]) -> Any:
    """The class that a tag names: that of the function's module, or else the only one in the modules that it imports.

    A lambda has no annotation, and every process with the same code finds the same class."""
    if not tag or tag[0] != "class":
        return Any
    names = getattr(inspect.unwrap(function), "__globals__", {})
    spaces = [names] if tag[1] in names else [vars(it) for it in list(names.values()) if inspect.ismodule(it)]
    found = {it for space in spaces if isinstance(it := space.get(tag[1]), type)}
    return found.pop() if len(found) == 1 else Any
