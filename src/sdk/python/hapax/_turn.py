"""Finds the calls that became ready in the same turn of an event loop.

The loop makes no call itself: it hands each to a thread, with a seat in the current turn. The calls are dispatched when the turn
is over and every thread has brought its call or left. A loop or a thread that is held up delays the others only briefly."""

import asyncio
import threading
from typing import Final

from ._batch import Call, dispatch
from ._clock import now
from ._connections import Reply

_STALL_TIMEOUT_S: Final = 0.02  # For the next thread to arrive.
_GATHER_TIMEOUT_S: Final = 0.1


class Turn:
    """One turn of an event loop. Each seat in it is given back once, by `send` or `leave`."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop: asyncio.AbstractEventLoop | None = loop
        self._lock = threading.Lock()
        self._seats = 1  # The loop's own.
        self._calls: list[Call] = []
        loop.call_soon(self._end)

    def send(self, call: Call) -> Reply | None:
        """The reply from a batch; None if the call has no company, and was not sent. Raises the error of the request."""
        is_done = self._arrive(call) and self._watch(call)
        if not is_done and not call.done.acquire(timeout=max(call.until - now(), 0)):
            raise TimeoutError("timed out")
        if isinstance(call.outcome, Exception):
            raise call.outcome
        return call.outcome

    def leave(self) -> None:
        """Gives a seat back without a call."""
        self._arrive(None)

    def _end(self) -> None:
        self._loop = None
        self.leave()

    def _arrive(self, call: Call | None) -> bool:
        """Returns whether the call is the first that has to wait for others."""
        with self._lock:
            self._seats -= 1
            if call:
                self._calls.append(call)
            if self._seats > 0:
                return len(self._calls) == 1
            calls, self._calls = self._calls, []
        dispatch(calls)
        return False

    def _watch(self, first: Call) -> bool:
        """Dispatches the calls if the others fail to arrive. Returns whether it has seen that `first` is done."""
        until, seen = now() + min(_GATHER_TIMEOUT_S, (first.until - now()) / 2), 1
        while not first.done.acquire(timeout=max(min(until - now(), _STALL_TIMEOUT_S), 0)):
            with self._lock:
                calls = self._calls
                if not calls or calls[0] is not first:
                    return False
                if len(calls) > seen and now() < until:
                    seen = len(calls)
                    continue
                self._calls = []
            dispatch(calls)
            return False
        return True


class _OfThread(threading.local):
    #: The latest turn of the loop that this thread runs.
    turn: Turn | None = None
    #: The turn in which this thread's next call has a seat.
    seat: Turn | None = None


_here = _OfThread()


def reserve_seat() -> Turn:
    """A seat in the current turn of the running loop."""
    loop, turn = asyncio.get_running_loop(), _here.turn
    if turn is None or turn._loop is not loop:
        turn = _here.turn = Turn(loop)
    with turn._lock:
        turn._seats += 1
    return turn


def use_seat(seat: Turn | None) -> None:
    """Gives the seat to this thread's next call, and gives back one that was not used."""
    unused, _here.seat = _here.seat, seat
    if unused:
        unused.leave()


def take_seat() -> Turn | None:
    """This thread's seat, which the caller must give back."""
    seat, _here.seat = _here.seat, None
    return seat
