"""Resolves a key in doubt by asking the application.

Only `NothingHappened` from the application's own function releases a key, and only a result or `Reject` completes it."""

import logging
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Literal

from ._doubt import Doubt
from ._forms import BadValueError
from ._http import native
from ._http.response import OUTCOME_HEADER, Response
from ._joined import REMEDY, is_of_one_step
from ._lazy import Finish, Layer
from ._options import Hook
from ._result import ITERATORS, NO_FORM, form_of, headers_of, members_of, success_form, typed_result
from ._scope import Scope
from ._text import shown_tenant
from ._warnings import log_warnings
from .errors import Answer, HapaxError, NothingHappened, Reject

_log = logging.getLogger("hapax")
_Resolution = Literal["completed", "released", "unknown", "changed", "failed"]


@dataclass(frozen=True)
class Found:
    """For a lookup to return if the result is `None`, false, zero or empty. By itself, such a value means "unknown"."""

    value: Any


@dataclass(frozen=True)
class Reconciled:
    """What `reconcile` did, in numbers of keys. `changed` counts those that another caller decided meanwhile.

    The work of `released_keys` has not happened, and nothing starts it again by itself."""

    completed: int = 0
    released: int = 0
    unknown: int = 0
    not_due: int = 0
    changed: int = 0
    failed: int = 0
    released_keys: tuple[Doubt, ...] = field(default=(), compare=False, repr=False)


@dataclass(frozen=True)
class Resolver:
    """Stores what lookups find, through `call`, which is `Client.call`. `to_response` converts a framework's response."""

    call: Callable[..., Answer]
    reason: Literal["recover", "reconcile"]
    finish: Finish
    encode: Hook = None
    retention_ms: int | None = None
    request_types: str | None = None
    route: dict[str, Any] = field(default_factory=dict)
    to_response: Callable[[Any], Response] | None = None

    def resolve(self, doubt: Doubt, lookup: Callable[[Doubt], Any]) -> tuple[_Resolution, bool]:
        """Calls `lookup` once, and logs what fails. Returns what became of the key, and whether a verdict was sent."""
        subject = f"{self.reason} of {doubt.operation} in {shown_tenant(doubt.tenant)}, key {doubt.key!r}, token {doubt.token}"
        try:
            resolution, send = self._decide(doubt, lookup)
        except Exception:
            _log.exception("%s: the lookup failed, and the key stays in doubt", subject)
            return "failed", False
        try:
            if send:
                send()
        except (HapaxError, BadValueError) as error:
            if not isinstance(error, HapaxError) or error.reply not in ("not_in_doubt", "fenced", "changed", "conflict"):
                _log.error("%s: the verdict is not recorded: %s", subject, error)
                return "failed", True
            resolution = "changed"
        _log.info("%s: %s", subject, resolution)
        return resolution, send is not None

    def _decide(self, doubt: Doubt, lookup: Callable[[Doubt], Any]) -> tuple[_Resolution, Callable[[], object] | None]:
        scope = Scope()
        try:
            with scope.entered():
                found = lookup(doubt)
                value, layers = self.finish(None if native.is_failed_call(found) else found)  # Some responses are iterators.
        except (NothingHappened, Reject) as refusal:
            if is_of_one_step(refusal, scope):
                raise TypeError(f"{type(refusal).__name__} does not count: {REMEDY}") from refusal
            if isinstance(refusal, NothingHappened):
                return "released", partial(self._release, doubt)
            return "completed", self._completion(doubt, "rejected", refusal.args[0] if refusal.args else None, [])
        if isinstance(value, (BaseException, type)):
            raise TypeError(f"the lookup returned {value!r}: raise it instead")
        # False and [] are how many searches say "not found". Stored, they would make an unpaid order look paid.
        if not value or native.is_failed_call(value):
            return "unknown", None
        return "completed", self._completion(doubt, "success", value.value if isinstance(value, Found) else value, layers)

    def _release(self, doubt: Doubt) -> None:
        """A doubt whose time has moved on during the lookup stands for a run that the lookup may not have seen."""
        self._send("resolve", doubt, verdict="release", since_ms=round(doubt.since.timestamp() * 1000))

    def _completion(self, doubt: Doubt, outcome: str, value: Any, layers: list[Layer]) -> Callable[[], None]:
        if self.to_response and not isinstance(value, Response):
            if outcome == "rejected" and isinstance(value, (dict, list, str)):  # Clients would get status 200.
                raise TypeError("Reject needs a response here, with the status of the refusal")
            value = self.to_response(value)
        elif self.reason == "reconcile" and not self.encode and native.is_response(value):
            value = native.to_response(value)
        if isinstance(value, Response):
            stated = [(OUTCOME_HEADER, outcome)] if outcome == "rejected" else []
            response = Response(value.status, [*value.headers, *stated], value.body)
            return partial(self._send_response, doubt, response)
        form = success_form(doubt.operation, value, self.encode) if outcome == "success" else form_of(doubt.operation, value)
        if form is NO_FORM and hasattr(value, "status_code"):
            raise TypeError("the lookup returned the response of an HTTP library: return a result, or a hapax.Response")
        if form is NO_FORM:
            raise TypeError("the lookup's result cannot be stored, and no caller would get it: convert it, or give `encode`")
        tag = typed_result(value, form, Any)[1] if outcome == "success" and not self.encode else None
        headers = headers_of(self.request_types, [layer for layer in layers if layer in ITERATORS], tag)
        return partial(self._complete, doubt, outcome, form, headers)

    def _complete(self, doubt: Doubt, outcome: str, form: Any, headers: Sequence[tuple[str, str]]) -> None:
        send = partial(self._send, "resolve", doubt, verdict="complete", outcome=outcome, retention_ms=self.retention_ms)
        try:
            send(**members_of(form, headers, keep=True))
        except (HapaxError, BadValueError) as error:  # The policy keeps less, or the result is nested too deeply for the body.
            if isinstance(error, HapaxError) and error.reply != "too_large":
                raise
            send(**members_of(form, headers, keep=False))

    def _send_response(self, doubt: Doubt, response: Response) -> None:
        log_warnings(self._send("http/resolve", doubt, route=self.route, http=response._to_wire()))

    def _send(self, verb: str, doubt: Doubt, **members: Any) -> Answer:
        answer = self.call(
            verb, doubt.operation, doubt.key, tenant=doubt.tenant, token=str(doubt.token), reason=self.reason, **members
        )
        if answer["reply"] != "resolved":
            raise HapaxError(answer)
        return answer
