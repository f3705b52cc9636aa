"""One protected request, from its key to the end of its claim. Calls block; a framework's adapter moves the bytes."""

import base64
import logging
import uuid
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Any, Final

from .. import _lazy
from .._clock import now
from .._doubt import is_due, key_of, of_answer
from .._first_sent import first_sent_text
from .._recover import Resolver
from .._text import message
from .._trace import choose
from ..errors import Answer, HapaxError, LostLease, NothingHappened, Unavailable
from . import refusals
from .body import Body
from .buffer import Buffer
from .claim import LEASE_MS, Claim
from .execution import CALL_TIMEOUT_S, Execution
from .head import Head
from .raised import Raised
from .response import Headers, Response
from .route import ONE_CALLER, Route

_log = logging.getLogger("hapax")
_KEY_BYTES_MAX: Final = 255

#: Where an environ or a scope has its exchange.
EXCHANGE: Final = "hapax.exchange"


class Exchange:
    """After `admit` has let the request in, `end` or `fail` must follow. Only the first of them has an effect."""

    def __init__(self, route: Route, head: Head, parameters: Mapping[str, Any]) -> None:
        self._route, self._head, self._parameters = route, head, parameters
        self._context, self._called = "", 0.0
        self._responses_begun = 0
        self._traceparent: str | None = None
        #: None while the request has no claim.
        self.execution: Execution | None = None
        #: To be added to the handler's response.
        self.added_headers: Headers = []

    @classmethod
    def of(cls, route: Route | None, head: Head, parameters: Mapping[str, Any]) -> "Exchange | None":
        """None for a request that passes, with its body unread. `parameters` are those in the path."""
        if route is None or not head.is_protected(route.methods):
            return None
        if route.key_source == "path" and not route.required and route.key_name not in parameters:
            raise LookupError(f"key_from: this route has no parameter {route.key_name!r}, and would never be protected")
        exchange = cls(route, head, parameters)
        return None if exchange.lacks_key and not route.required else exchange

    @property
    def lacks_key(self) -> bool:
        """Whether the head shows that there is no key. `admit` then needs no body."""
        source, name = self._route.key_source, self._route.key_name
        return (source == "header" and not self._head.header(name)) or (source == "path" and self._parameters.get(name) is None)

    @property
    def is_open(self) -> bool:
        """Whether there is a claim to end."""
        return bool(self._context)

    def admit(self, request: Any, body: Body, to_response: Callable[[Any], Response],
              finish: _lazy.Finish = _lazy.finish) -> Response | None:
        """The response to send instead of running the handler, if any. Raises what the application's functions raise."""
        route = self._route
        if self.lacks_key:
            return refusals.no_key(route.key_name if route.key_source == "header" else "key")
        if isinstance(body, Response):
            return body
        members: Answer = {"operation": route.operation, "lease_ms": LEASE_MS}
        if route.key_source in ("path", "function"):
            key = finish(route.key_function(request, body))[0] if route.key_function else self._parameters[route.key_name]
            if key is None:
                return refusals.no_key("key") if route.required else None
            members.update(key=_encoded_key(key), key_encoding="base64")
        members["tenant"] = route.tenant if route.caller is ONE_CALLER else route.tenant_of(finish(route.caller(request))[0])
        if members["tenant"] is None:
            return refusals.no_caller()
        members.update({name: finish(function(request))[0] for name, function in route.details.items()})
        if (sent := members.pop("first_sent", None)) is not None:
            members["first_sent"] = first_sent_text(sent)
        self._traceparent = choose({"trace": self._head.first("traceparent")}, route.client._trace_source)

        def recover(answer: Answer) -> bool:
            if not route.recovery or not is_due(answer, route.recovery.after):
                return False
            call = partial(route.client.call, timeout=CALL_TIMEOUT_S, traceparent=self._traceparent)
            resolver = Resolver(call, "recover", finish, route=route.rules, to_response=to_response)
            _, was_sent = resolver.resolve(of_answer(members | answer, answer), partial(route.recovery.lookup, request))
            return was_sent

        claim = Claim(route, self._head, body, members, self._traceparent)
        answer = claim.decide(recover)
        return self._begin(members, answer, claim.sent) if answer["reply"] == "granted" else self._without_grant(answer)

    def buffer(self, status: int, headers: Iterable[tuple[str, str]]) -> Buffer:
        """For the response whose status the handler has just given."""
        self._responses_begun += 1
        return Buffer(status, headers, self._called)

    def end(self, buffer: Buffer, raised: Raised | None, may_hide_exceptions: bool = False) -> Response | None:
        """Records the response; returns another if that is to be sent instead.

        `raised` is what the response was made of. With `may_hide_exceptions`, any 5xx may stand for a crash."""
        if buffer.is_cut_short:
            self.release("the response was shorter than its Content-Length")
        elif raised and self._responses_begun > 1:  # WSGI lets an error replace a response.
            self.release(_why(raised.error))
        elif raised and not buffer.states_outcome:
            if self._means_nothing_happened(raised.error):
                self.release(_why(raised.error), nothing_happened=True)
            elif raised.is_crash(buffer.status, self._route.rules.get("outcomes", {})):
                self.release(f"{_why(raised.error)}, which became status {buffer.status}")
        if not self.execution or not self.is_open:
            return None
        try:
            http = {**buffer.to_wire(), "raised": raised is not None or (may_hide_exceptions and buffer.status >= 500)}
            answer = self.execution._end("http/end", context=self._context, route=self._route.rules, http=http)
        except Unavailable as failure:
            _log.warning("%s: the response is not recorded yet, and is offered for an hour: %s", self, failure)
            return None
        except Exception as failure:
            _log.error("%s: the response is not recorded: %s", self, failure)
            answer = failure.answer if isinstance(failure, HapaxError) else {}
            if answer.get("reply") not in ("fenced", "conflict"):
                self.release("its response was refused")
        finally:
            self._context = ""
            self.execution._over.set()
        if answer.get("outcome") == "in_doubt":
            _log.warning("%s: the key is in doubt after status %s", self, http["status"])
        return Response._from_wire(answer["http"]) if "http" in answer else None

    def fail(self, error: BaseException) -> None:
        """Ends the claim of a handler that raised an exception."""
        self.release(_why(error), not self._responses_begun and self._means_nothing_happened(error))

    def release(self, why: str, nothing_happened: bool = False) -> None:
        """Ends the claim without a response."""
        if not self.execution or not self.is_open:
            return
        self._context = ""
        self.execution._over.set()
        if not nothing_happened and self.execution._marked == "yes":
            _log.warning("%s: the key is in doubt: %s", self, why)
        self.execution._release(why, nothing_happened)

    def __str__(self) -> str:
        held = f" in {self.execution.tenant}, key {self.execution.key!r}, token {self.execution.token}" if self.execution else ""
        return self._route.operation + held

    def _means_nothing_happened(self, error: BaseException | None) -> bool:
        return isinstance(error, NothingHappened) or (error is not None and self._route.retryable.matches(error))

    def _begin(self, members: Answer, grant: Answer, sent: float) -> Response | None:
        route = self._route
        claim = {**members, "key": key_of(grant), "key_encoding": None, "traceparent": self._traceparent}
        execution = Execution(route.client, claim, grant, sent)
        try:
            execution._begin(mark=route.rules.get("on_failure") != "retry")
        except BaseException as error:
            execution._release("the handler did not begin", nothing_happened=True)
            if not isinstance(error, HapaxError):
                raise
            _log.error("%s: a request is refused, because its mark is not set: %s", self, error)
            return refusals.unavailable() if isinstance(error, (Unavailable, LostLease)) else refusals.forbidden(error.reply)
        self.execution, self._called = execution, now()
        if execution.token:
            self._context = grant["context"]
        elif route.warn and grant.get("shadow_of"):
            self.added_headers.append(("hapax-would", grant["shadow_of"]["reply"]))
        return None

    def _without_grant(self, answer: Answer) -> Response | None:
        if answer["reply"] == "without_key":
            return None
        if answer.get("outage") and self._route.unavailable == "pass":
            _log.warning("%s: a request runs unprotected: %s", self, HapaxError(answer))
            return None
        if "http" in answer:
            return Response._from_wire(answer["http"])
        _log.error("%s: a request is refused, because its key could not be claimed: %s", self, HapaxError(answer))
        return refusals.unavailable() if answer["reply"] in ("unavailable", "ended") else refusals.forbidden(answer["reply"])


def refuse_nesting(environ_or_scope: Mapping[str, Any]) -> None:
    """Raises RuntimeError if another middleware holds a claim for the request: this one would wait for it."""
    if (outer := environ_or_scope.get(EXCHANGE)) and outer.is_open:
        outer.release("the request met a second middleware")  # Code between the two may have had its effect.
        raise RuntimeError("this request passes two idempotency middlewares: make its route hapax.EXEMPT in the outer one")


def _why(error: BaseException | None) -> str:
    if isinstance(error, NothingHappened):  # The message of another exception may hold secrets.
        return message(error)
    return f"the handler raised {'an exception' if error is None else type(error).__name__}"


def _encoded_key(key: object) -> str:
    if isinstance(key, uuid.UUID) or type(key) is int:
        key = str(key)
    if isinstance(key, str):
        key = key.encode(errors="surrogatepass")
    if not isinstance(key, bytes):
        raise TypeError(f"a key must be a string, bytes, an integer or a UUID, not {type(key).__name__}")
    return base64.b64encode(key[:_KEY_BYTES_MAX + 1]).decode()  # Enough for the node to refuse one that is too long.
