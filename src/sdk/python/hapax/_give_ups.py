"""Frees what an abandoned marking claim was granted, or may still be granted.

The release by nonce is repeated until it is answered at a log time past the claim's `not_after_ms`: no copy of the claim can be
granted after that. A few threads send all releases. The interpreter's exit waits only for the first answer to each, at most for the
client's timeout. A fork leaves its parent's to the parent."""

import atexit
import heapq
import logging
import os
import random
import threading
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass, field
from typing import Any, Final

from ._clock import now
from ._threads import submit
from .errors import Answer, HapaxError

_log = logging.getLogger("hapax")
_UNFINISHED_MAX: Final = 1024
_THREADS_MAX: Final = 8
_PAUSE_S_MIN: Final = 0.1
_PAUSE_S_MAX: Final = 10.0
_GIVE_UP_TIMEOUT_S: Final = 3600.0
_TRANSIENT: Final = ("unavailable", "quota", "version")


@dataclass(order=True)
class _GiveUp:
    due: float
    until: float
    not_after_ms: int
    subject: str
    release: Callable[[], Answer] = field(compare=False)
    backoff: float = _PAUSE_S_MIN
    was_answered: bool = False


class GiveUps:
    """The unfinished give-ups of one client in one process."""

    def __init__(self, timeout: float) -> None:
        self.process, self.timeout = os.getpid(), timeout
        self._changed = threading.Condition()
        self._queue: list[_GiveUp] = []
        self._unfinished = self._unanswered = self._threads = 0

    @property
    def is_full(self) -> bool:
        """Whether new claims must not ask for the mark."""
        return self._unfinished >= _UNFINISHED_MAX

    def add(self, subject: str, release: Callable[[], Answer], not_after_ms: int) -> None:
        """Begins to call `release`. `subject` names the record in the log."""
        with self._changed:
            heapq.heappush(self._queue, _GiveUp(now(), now() + _GIVE_UP_TIMEOUT_S, not_after_ms, subject, release))
            self._unfinished += 1
            self._count_unanswered(1)
            if self._threads >= _THREADS_MAX:
                return
            self._threads += 1
        try:
            submit(self._serve)
        except RuntimeError as error:  # It stays queued for the next thread.
            with self._changed:
                self._threads -= 1
            _log.warning("an abandoned claim of %s is not released yet: %s", subject, error)

    def include(self, claiming: Future[Any]) -> None:
        """Makes `drain` wait for a thread that ends the claim of a cancelled caller by itself."""
        self._count_unanswered(1)
        claiming.add_done_callback(lambda _: self._count_unanswered(-1))

    def drain(self, timeout: float) -> None:
        """Waits until each has been answered once, at most `timeout` seconds."""
        with self._changed:
            self._changed.wait_for(lambda: self._unanswered == 0, min(max(timeout, 0), _GIVE_UP_TIMEOUT_S))

    def _count_unanswered(self, change: int) -> None:
        with self._changed:
            self._unanswered += change
            if self._unanswered:
                _awaited_at_exit.add(self)
            else:
                _awaited_at_exit.discard(self)
            self._changed.notify_all()

    def _serve(self) -> None:
        while give_up := self._next():
            was_answered = give_up.was_answered
            pause = _send(give_up)
            with self._changed:
                if not was_answered and (give_up.was_answered or pause is None):
                    self._count_unanswered(-1)
                if pause is None:
                    self._unfinished -= 1
                else:
                    give_up.due = now() + pause
                    heapq.heappush(self._queue, give_up)
                self._changed.notify_all()

    def _next(self) -> _GiveUp | None:
        with self._changed:
            while self._queue:
                if (left := self._queue[0].due - now()) <= 0:
                    return heapq.heappop(self._queue)
                self._changed.wait(left)
            self._threads -= 1
            return None


_awaited_at_exit: set[GiveUps] = set()


@atexit.register
def _drain_all() -> None:
    began = now()
    for give_ups in _awaited_at_exit.copy():
        if give_ups.process == os.getpid():
            give_ups.drain(began + give_ups.timeout - now())


def _send(give_up: _GiveUp) -> float | None:
    """Sends the release; returns the pause before the next one, or None if there is none."""
    try:
        answer = give_up.release()
    except HapaxError as error:
        answer = error.answer
    except Exception as error:
        answer = {"reply": type(error).__name__}
    reply, time_ms = answer["reply"], (answer.get("witness") or {}).get("time_ms")
    give_up.was_answered |= reply != "unavailable"
    if reply in ("invalid", "ignored"):  # A cluster that cannot release by nonce, or has no such record, has marked nothing.
        return None
    if reply in ("released", "fenced") and time_ms is not None:
        if time_ms > give_up.not_after_ms:
            return None
        pause: float = (give_up.not_after_ms - time_ms) / 1000
    else:
        pause, give_up.backoff = give_up.backoff * random.uniform(0.5, 1.0), min(give_up.backoff * 2, _PAUSE_S_MAX)
    if reply not in ("released", "fenced", *_TRANSIENT) or now() >= give_up.until:
        _log.warning("an abandoned claim of %s may end in doubt: its release was last answered with %s", give_up.subject, reply)
        return None
    return min(max(pause, _PAUSE_S_MIN), _PAUSE_S_MAX)
