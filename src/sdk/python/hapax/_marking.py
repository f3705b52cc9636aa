"""The claims that `execute` makes with one nonce. The first of them carries the mark, which saves a write.

A marked grant that no holder sees would end in doubt. So a nonce that may have such a grant is given up: it is never claimed
with again, and is released in the background. All other claims say `mark: false`, since their holder sets the mark itself."""

import os
import time
import uuid
from collections.abc import Callable
from functools import partial
from typing import Final

from ._clock import now
from ._give_ups import GiveUps
from ._text import shown_tenant
from .errors import Answer, HapaxError, InDoubt, InFlight, Unavailable

#: The answer to a claim whose own lost grant had put the key in doubt.
ENDED: Final = {"reply": "ended", "detail": "the lease ended before its grant arrived, and the key is free again"}

_HOLD_MS: Final = 5_000  # A node holds a claim no longer, so that one which has died is noticed.
_REFUSED_BACKOFF_S: Final = 60.0
_RESEND_S_MAX: Final = 600.0  # Well within the time for which a release is repeated.
_RELEASE_MEMBERS: Final = ("tenant", "operation", "key", "key_encoding", "traceparent")


class Sends:
    """Counts the sends of a call that had an effect, or may have one. Such a call is not repeated after `version`."""

    def __init__(self) -> None:
        self.unrefuted = 0

    def answered(self, answer: Answer) -> None:
        """Discounts a send if this answer shows that it has no effect."""
        if answer.get("definite") is True or answer.get("reply") in ("replayed", "without_key"):
            self.unrefuted -= 1


class Marks:
    """Whether the claims of one client ask for the mark, and those that it has given up."""

    def __init__(self, timeout: float) -> None:
        self._refused_until = float("-inf")
        self._give_ups = GiveUps(timeout)

    @property
    def give_ups(self) -> GiveUps:
        if self._give_ups.process != os.getpid():
            self._give_ups = GiveUps(self._give_ups.timeout)
        return self._give_ups

    @property
    def are_usable(self) -> bool:
        return now() >= self._refused_until and not self.give_ups.is_full

    def refused(self) -> None:
        """This machine's clock is behind."""
        self._refused_until = now() + _REFUSED_BACKOFF_S


class Marking:
    """The rules for the marking claim of one nonce, whatever sends it. A function that sends raises `HapaxError`."""

    def __init__(self, marks: Marks) -> None:
        self._marks, self._sends, self._not_after_ms = marks, Sends(), 0

    def claim(self, send: Callable[[Answer, Sends], Answer], timeout: float) -> Answer | None:
        """Sends the claim with the members of a mark. `None` if it must be sent again without them."""
        self._not_after_ms = int((time.time() + min(timeout, _RESEND_S_MAX)) * 1000)
        try:
            return send({"mark": True, "not_after_ms": self._not_after_ms}, self._sends)
        except HapaxError as error:
            if error.reply != "too_late":
                raise
        self._marks.refused()
        return None

    @property
    def may_have_grant(self) -> bool:
        return self._sends.unrefuted > 0

    def frees_own_grant(self, release: Callable[[], Answer]) -> bool:
        """Whether a doubt came from a lost grant to this nonce, which is now released."""
        try:
            return self.may_have_grant and release()["reply"] == "released"
        except HapaxError:
            return False

    def give_up(self, subject: str, release: Callable[[], Answer]) -> None:
        """Releases the nonce in the background."""
        self._marks.give_ups.add(subject, release, self._not_after_ms)


class Claimant:
    """One nonce. `call` is `Client.call`. The caller must `close` it, and set `is_held` once a holder has the grant."""

    def __init__(self, call: Callable[..., Answer], marks: Marks, claim: Answer, timeout: float) -> None:
        self._call, self._marks, self._timeout = call, marks, claim.get("timeout") or timeout
        self.nonce = str(uuid.uuid4())
        self._claim = {**claim, "nonce": self.nonce, "timeout": self._timeout}
        self._marking = Marking(marks)
        self.is_held = False
        #: When the last call began, from which its lease counts.
        self.sent = now()

    def claim(self, until: float, mark: bool) -> Answer:
        """`granted` or `replayed`. It waits for another holder up to `until`."""
        try:
            return self._claim_or_wait(until, mark)
        except InDoubt:
            if not self._marking.frees_own_grant(partial(self._releaser(), timeout=self._timeout)):
                raise
        raise Unavailable(dict(ENDED))

    def _claim_or_wait(self, until: float, mark: bool) -> Answer:
        claim = self._claim
        # `too_late` for the application's own `not_after_ms` must reach the application.
        if mark and claim.get("not_after_ms") is None and self._marks.are_usable:
            try:
                if answer := self._marking.claim(self._send_marking, self._timeout):
                    return answer
                claim = {**claim, "timeout": max(self.sent + self._timeout - now(), 0.001)}
            except InFlight:
                if until <= now():
                    raise
        while True:
            self.sent = now()
            left_ms = max(int((until - self.sent) * 1000), 0)
            try:
                return self._call("claim", **claim, mark=False, wait_ms=min(left_ms, _HOLD_MS))
            except InFlight:
                if left_ms <= _HOLD_MS:
                    raise
            claim = self._claim

    def _send_marking(self, members: Answer, sends: Sends) -> Answer:
        return self._call("claim", **self._claim | members, _sends=sends)

    def close(self) -> None:
        """Gives the nonce up if it may have a marked grant without a holder."""
        if self._marking.may_have_grant and not self.is_held:
            subject = f"{self._claim['operation']} in {shown_tenant(self._claim['tenant'])}, key {self._claim['key']!r}"
            self._marking.give_up(subject, self._releaser())

    def _releaser(self) -> Callable[..., Answer]:
        """Sends the release by nonce. It does not hold the request, which may be large."""
        members = {name: self._claim[name] for name in (*_RELEASE_MEMBERS, "nonce") if name in self._claim}
        return partial(self._call, "release", **members, _sends=Sends())
