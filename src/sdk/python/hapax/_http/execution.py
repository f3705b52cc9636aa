"""A claim that a middleware holds for a handler."""

import logging
from typing import Any, Final

from .._aio import apart
from .._client import Client
from .._clock import now
from .._run import Run
from .._warnings import log_warnings
from ..errors import Answer, LostLease

_log = logging.getLogger("hapax")
CALL_TIMEOUT_S: Final = 2.0
_HANDLER_TIMEOUT_S: Final = 600.0


class Execution(Run):
    """What a handler is given: a `Run` that also has the `tenant`, the `key` and the `value` of its claim."""

    def __init__(self, client: Client, claim: Answer, grant: Answer, sent: float, only_flows: bool) -> None:
        super().__init__(client, claim, grant, sent)
        self.key: str | bytes = claim["key"]
        self.value: str | None = claim.get("value")
        self._has_begun = False
        self._only_flows = only_flows
        self._keep_renewing()

    def mark(self) -> None:
        """The effect comes next: from here on, no status releases the key. Raises LostLease."""
        self._has_begun = True
        super().mark()

    def checkpoint(self, point: Any) -> None:
        """Keeps a JSON value, at most 4 KiB, for a next attempt. From here on, no status releases the key. Raises LostLease."""
        if self._only_flows:
            raise TypeError("a checkpoint is not for a route with only_flows: use a step")
        self._has_begun = True
        super().checkpoint(point)

    async def amark(self) -> None:
        """`mark` without blocking the event loop."""
        await apart(self.mark)

    async def acheckpoint(self, point: Any) -> None:
        """`checkpoint` without blocking the event loop."""
        await apart(self.checkpoint, point)

    def _judge(self, **members: Any) -> Answer:
        """The reply of `end`, while the claim stays held: a node records nothing for the token 0."""
        of_claim = {name: self._claim[name] for name in ("tenant", "operation", "key", "traceparent")}
        answer: Answer = self._client.call("http/end", **of_claim, token="0", timeout=CALL_TIMEOUT_S, **members)
        log_warnings(answer)
        return answer

    def _keep_renewing(self) -> None:
        self._give_up_at = now() + _HANDLER_TIMEOUT_S

    def _call(self, verb: str, timeout: float = 0, **members: Any) -> Any:
        if verb == "renew" and now() >= self._give_up_at:
            _log.error("a handler of %s has not responded in 10 minutes: its lease ends", self._claim["operation"])
            raise LostLease({"reply": "fenced", "detail": "the handler took too long"})
        if "checkpoint" not in members:  # A failed checkpoint fails the handler, so it has the client's longer timeout.
            timeout = timeout or CALL_TIMEOUT_S
        answer = super()._call(verb, timeout=timeout, **members)
        log_warnings(answer)
        return answer
