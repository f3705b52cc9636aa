"""Claims the key of a request: waits for another holder, and recovers from doubt."""

import base64
import hashlib
import re
from collections.abc import Callable, Mapping
from typing import Any, Final

from .._warnings import log_warnings
from ..errors import Answer
from .head import Head
from .marking import MARKING_BYTES_MAX, Claimant
from .refusals import BODY_BYTES_MAX
from .route import Route

LEASE_MS: Final = 10_000
_BOUNDARY: Final = re.compile(r'\s*multipart/.*?;\s*boundary=(?:"([^"]+)"|([^;\s]+))', re.IGNORECASE)
_NONCES_MAX: Final = 3


class Claim:
    """The calls of `/v1/http/claim` for one request. It holds an encoded copy of the body, so it is dropped after the grant."""

    def __init__(self, route: Route, head: Head, body: bytes, parameters: Mapping[str, Any], members: Answer,
                 traceparent: str | None) -> None:
        http: Answer = {
            "method": head.method,
            "host": head.first("host"),
            "target": head.target,
            "headers": [(name, value) for name in route.headers for value in head.header(name)],
            **_body_members(route, head, body),
        }
        if route.key_source == "list" and (names := route.key_names("path")):
            http["parameters"] = {name: str(parameters[name]) for name in names if parameters.get(name) is not None}
        self._wait_ms = route.wait_ms
        self._may_mark = route.marks and len(body) <= MARKING_BYTES_MAX
        self._may_pass = route.unavailable == "pass"
        self._members = {**members, "route": route.rules, "http": http}
        self._client, self._traceparent = route.client, traceparent
        #: When the last call began, from which its lease counts.
        self.sent = 0.0

    def decide(self, recover: Callable[[Answer], bool]) -> Answer:
        """The answer to obey, which may be an error's. `recover` gets `in_doubt`, and returns whether to claim again.

        Only the answer of the very first call has `outage`: after any other, the key is known to be in use."""
        answer = self._wait()
        if answer["reply"] == "in_doubt" and recover(answer):
            return {**self._wait(), "outage": False}
        return answer

    def _wait(self) -> Answer:
        first = self._ask(0)
        if first["reply"] != "in_flight" or not self._wait_ms:
            return first
        second = self._ask(self._wait_ms)
        return second if second["reply"] == "granted" or ("http" in second and "witness" in second) else first

    def _ask(self, wait_ms: int) -> Answer:
        answer = self._send(wait_ms)
        for _ in range(_NONCES_MAX - 1):
            if answer["reply"] == "ended":
                answer = {**self._send(wait_ms), "outage": False}
        return answer

    def _send(self, wait_ms: int) -> Answer:
        claimant = Claimant(self._client, self._members, self._traceparent)
        answer = claimant.claim(wait_ms, self._may_mark, self._may_pass)
        self._may_pass = False
        self.sent = claimant.sent
        log_warnings(answer)
        return answer


def _body_members(route: Route, head: Head, body: bytes) -> Answer:
    if route.is_webhook and not route.is_key_in_body and not route.has_secret:  # Deliveries are not compared.
        return {"body": ""}
    if len(body) <= BODY_BYTES_MAX:
        return {"body": base64.b64encode(body).decode()}

    if match := _BOUNDARY.match(head.first("content-type")):  # A retry has another one.
        body = body.replace(b"--" + (match[1] or match[2]).encode("latin-1"), b"--")
    return {"body": "", "body_sha256": hashlib.sha256(body).hexdigest()}
