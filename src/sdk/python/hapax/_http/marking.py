"""A middleware's claim with one nonce, which carries the mark if the nodes take that.

The rules are those of `execute`. The node finds the key, so the nonce is given up by sending the same request again."""

import json
import uuid
from functools import partial
from typing import Final

from .._client import Client
from .._clock import now
from .._marking import ENDED, Marking, Sends
from .._text import shown_tenant
from ..errors import Answer, HapaxError
from .execution import CALL_TIMEOUT_S

#: A claim that is given up stays in memory until its release is confirmed, so a larger request is marked apart.
MARKING_BYTES_MAX: Final = 16 << 10


class Claimant:
    """`claim` is called once. A grant that it returns must get a holder."""

    def __init__(self, client: Client, members: Answer, traceparent: str | None) -> None:
        self._client, self._traceparent = client, traceparent
        self._members = {**members, "nonce": str(uuid.uuid4())}
        self._marking = Marking(client._marks)
        #: When the last call began, from which its lease counts.
        self.sent = now()

    def claim(self, wait_ms: int, mark: bool, runs_in_outage: bool) -> Answer:
        """The answer, which may be an error's. The claim of a request that then runs unprotected is not given up."""
        answer: Answer = {}
        try:
            try:
                answer = self._claim(wait_ms, mark)
            except HapaxError as error:
                answer = error.answer
            if answer["reply"] == "in_doubt" and self._marking.frees_own_grant(partial(self._release, CALL_TIMEOUT_S)):
                return dict(ENDED)
            return answer
        finally:
            will_run = answer.get("reply") == "granted" or (runs_in_outage and answer.get("outage"))
            if self._marking.may_have_grant and not will_run:
                subject = f"{self._members['operation']} in {shown_tenant(self._members['tenant'])}"
                self._marking.give_up(subject, partial(self._release, self._client._timeout))

    def _claim(self, wait_ms: int, mark: bool) -> Answer:
        marks, timeout = self._client._marks, CALL_TIMEOUT_S
        if mark and not wait_ms and marks.are_usable:
            if answer := self._marking.claim(partial(self._ask, "claim", timeout), timeout):
                return answer
            timeout = max(self.sent + timeout - now(), 0.001)
        self.sent = now()
        return self._ask("claim", timeout, {"mark": False, "wait_ms": wait_ms})

    def _release(self, timeout: float) -> Answer:
        return self._ask("release", timeout, {}, Sends())

    def _ask(self, verb: str, timeout: float, more: Answer, sends: Sends | None = None) -> Answer:
        body = json.dumps({**self._members, **more}).encode()
        return self._client._ask(f"/v1/http/{verb}", body, timeout, more.get("wait_ms", 0) / 1000, self._traceparent, sends)
