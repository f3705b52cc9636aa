"""One protected request, from its key to its claim. Calls block; a framework's adapter moves the bytes."""

import base64
import json
import logging
import uuid
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Any, Final

from .. import _lazy
from .._doubt import is_due, key_of, of_answer
from .._first_sent import first_sent_text
from .._recover import Resolver
from .._text import holder_name
from .._trace import choose
from .._warnings import warn_once
from ..errors import Answer, HapaxError, LostLease, Unavailable
from . import refusals
from .body import Body
from .claim import LEASE_MS, Claim
from .execution import CALL_TIMEOUT_S, Execution
from .head import Head
from .holder import Holder
from .key_from import DEFAULT_HEADER
from .response import OUTCOME_HEADER, Headers, Response
from .route import ONE_CALLER, Route, is_unstable

_log = logging.getLogger("hapax")
_KEY_BYTES_MAX: Final = 255

#: Where an environ or a scope has its exchange.
EXCHANGE: Final = "hapax.exchange"

_ToResponse = Callable[[Any], Response]


class Exchange(Holder):
    """`admit` decides whether the handler runs, and claims its key."""

    def __init__(self, route: Route, head: Head, parameters: Mapping[str, Any]) -> None:
        super().__init__(route)
        self._head, self._parameters = head, parameters
        self._traceparent: str | None = None
        self._reformat: Callable[[Response], Response] = lambda refusal: refusal
        #: To be added to the handler's response.
        self.added_headers: Headers = []

    @classmethod
    def of(cls, named: Route | None, head: Head, parameters: Mapping[str, Any]) -> Exchange | None:
        """None for a request that passes, with its body unread. `parameters` are those in the path."""
        if named is None or (route := named.for_request(head)) is None:
            return None
        if route.key_source == "path" and not named.required and route.key_name not in parameters:
            raise LookupError(f"key_from: this route has no parameter {route.key_name!r}, and would never be protected")

        exchange = cls(route, head, parameters)
        if route.awaits_header and exchange._lacks_key:
            warn_once(f"{route.operation}: requests run unprotected, and none has had the header {route.key_name}: check key_from")
        route.awaits_header = False
        return exchange if route.required or exchange.needs_body or exchange._is_unprotectable else None

    @property
    def needs_body(self) -> bool:
        """Whether `admit` needs the body. It does not if the head shows that there is no key, unless it must verify."""
        return not self._is_unprotectable and (not self._lacks_key or (self.route.verify is not None and not self.route.required))

    @property
    def _is_unprotectable(self) -> bool:
        return self._head.is_grpc and not self.route.checks_signature

    @property
    def _lacks_key(self) -> bool:
        source, name = self.route.key_source, self.route.key_name
        lacks_own = not self._head.header(name) if source == "header" else source == "path" and self._parameters.get(name) is None
        return lacks_own and not self._has_spare_key

    @property
    def _has_spare_key(self) -> bool:
        """A client that sends `Idempotency-Key` expects protection, so a node takes it where an optional key is absent."""
        return not self.route.required and bool(self._head.header(DEFAULT_HEADER))

    def admit(self, request: Any, body: Body, to_response: _ToResponse, finish: _lazy.Finish = _lazy.finish) -> Response | None:
        """The response to send instead of running the handler, if any. Raises what the application's functions raise."""
        if self.route.refusal:
            self._reformat = partial(_reformatted, partial(self.route.refusal, request), to_response, finish)
        response = self._admit(request, body, to_response, finish)
        is_replay = response is not None and any(name.lower() == "idempotent-replayed" for name, _ in response.headers)
        return response if response is None or is_replay else self._reformat(response)

    @property
    def may_refuse_for_flow(self) -> bool:
        """False if `flow_refusal` is sure to return None."""
        return self.is_open and (self.has_earlier_flows or self.scope.unfinished is not None)

    def flow_refusal(self, status: int | None = None, headers: Iterable[tuple[str, str]] = ()) -> Response | None:
        """What the client gets instead of the handler's response, for a flow of the request. It may block.

        Without the head of a response, only the flows of this attempt count."""
        if not self.may_refuse_for_flow:
            return None
        if error := self.scope.unfinished:
            _log.warning("%s: %s", self, error, exc_info=error.__cause__)
            refusal = refusals.of_flow(error.answer)
        elif status and (other := self._overrule(status, list(headers))):
            refusal = other
        else:
            return None
        refusal = self._reformat(refusal)
        return Response(refusal.status, [*refusal.headers, (OUTCOME_HEADER, "release")], refusal.body)

    def end(self, status: int | None = None) -> Response | None:
        refusal = super().end(status)
        return refusal and self._reformat(refusal)

    def _admit(self, request: Any, body: Body, to_response: _ToResponse, finish: _lazy.Finish) -> Response | None:
        route = self.route
        if self._is_unprotectable:
            return refusals.unprotectable()
        if self._lacks_key and route.required:
            return refusals.no_key(route.key_name if route.key_source == "header" else "key")
        if isinstance(body, Response):
            return body
        if route.verify and finish(route.verify(request, body))[0] is not True:
            return refusals.unverified()
        if self._lacks_key:
            return None

        members: Answer = {"operation": route.operation, "lease_ms": LEASE_MS, "holder": holder_name()}
        if route.repeat_within_ms is not None:
            members["repeat_within_ms"] = route.repeat_within_ms
        if route.key_source in ("path", "function"):
            key = finish(route.key_function(request, body))[0] if route.key_function else self._parameters.get(route.key_name)
            if key is not None:
                members.update(key=_encoded_key(key), key_encoding="base64")
            elif not self._has_spare_key:
                return refusals.no_key("key") if route.required else None
        caller = None if route.caller is ONE_CALLER else finish(route.caller(request))[0]
        if is_unstable(caller):
            warn_once("requests are refused because `caller` returns a token that expires, or the default text of an object: "
                      "return the client's id")
            return refusals.unstable_caller()
        members["tenant"] = route.tenant if route.caller is ONE_CALLER else route.tenant_of(caller)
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

        claim = Claim(route, self._head, body, self._parameters, members, self._traceparent)
        answer = claim.decide(recover)
        if answer["reply"] != "granted":
            return self._without_grant(answer)
        return self._begin(members, answer, claim.sent, None if caller is None else str(caller))

    def _begin(self, members: Answer, grant: Answer, sent: float, caller: str | None) -> Response | None:
        route = self.route
        claim = {**members, "key": key_of(grant), "key_encoding": None, "traceparent": self._traceparent}
        execution = Execution(route.client, claim, grant, sent, route.only_flows)
        execution.caller = caller
        try:
            execution._begin(mark=route.marks)
        except BaseException as error:
            execution._release("the handler did not begin", nothing_happened=True)
            if not isinstance(error, HapaxError):
                raise
            _log.error("%s: a request is refused, because its mark is not set: %s", self, error)
            return refusals.unavailable() if isinstance(error, (Unavailable, LostLease)) else refusals.forbidden(error.reply)
        self._hold(execution, grant["context"] if execution.token else "")
        if not execution.token and route.warn and grant.get("shadow_of"):
            self.added_headers.append(("hapax-would", grant["shadow_of"]["reply"]))
        return None

    def _without_grant(self, answer: Answer) -> Response | None:
        if answer["reply"] == "without_key":
            return None
        if answer.get("outage") and self.route.unavailable == "pass":
            _log.warning("%s: a request runs unprotected: %s", self, HapaxError(answer))
            return None
        if "http" in answer:
            response, recovery = Response._from_wire(answer["http"]), self.route.recovery
            if answer["reply"] == "in_doubt" and recovery:  # A retry settles it once the lookup is due.
                age_ms = answer.get("witness", {}).get("time_ms", 0) - answer["since_ms"]
                response.headers.append(refusals.retry_after(recovery.after.total_seconds() * 1000 - max(age_ms, 0)))
            return response
        _log.error("%s: a request is refused, because its key could not be claimed: %s", self, HapaxError(answer))
        return refusals.unavailable() if answer["reply"] in ("unavailable", "ended") else refusals.forbidden(answer["reply"])


def refuse_nesting(environ_or_scope: Mapping[str, Any]) -> None:
    """Raises RuntimeError if another middleware holds a claim for the request: this one would wait for it."""
    if (outer := environ_or_scope.get(EXCHANGE)) and outer.response:  # An outer middleware repeats the request.
        if outer.response.status < 400:  # It may have rolled the work back, as after a deadlock.
            outer.release("an outer middleware repeated the request after its success")
        else:
            outer.end()
    elif outer and outer.is_open:
        outer.release("the request met a second middleware")  # Code between the two may have had its effect.
        raise RuntimeError("this request passes two idempotency middlewares: make its route hapax.EXEMPT in the outer one")


def _reformatted(hook: Callable[[Answer], Any], to_response: _ToResponse, finish: _lazy.Finish, refusal: Response) -> Response:
    try:
        own = hook(json.loads(refusal.body))
        return refusals.reformatted(refusal, to_response(finish(own)[0]))
    except Exception:
        _log.exception("the function in `refusal` failed, so the client gets the standard document")
        return refusal


def _encoded_key(key: object) -> str:
    if isinstance(key, uuid.UUID) or type(key) is int:
        key = str(key)
    if isinstance(key, str):
        key = key.encode(errors="surrogatepass")
    if not isinstance(key, bytes):
        raise TypeError(f"a key must be a string, bytes, an integer or a UUID, not {type(key).__name__}")
    return base64.b64encode(key[:_KEY_BYTES_MAX + 1]).decode()  # Enough for the node to refuse one that is too long.
