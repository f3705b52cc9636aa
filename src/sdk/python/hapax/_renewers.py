"""Starts the thread that renews a lease only once the work has lasted for a moment. Most work ends sooner, and needs none.

One thread starts them all, and ends when there is nothing to start. A fork leaves its parent's leases to the parent."""

import os
import threading
from collections.abc import Callable
from typing import Final

_START_INTERVAL_S: Final = 0.1
_DUE_S_MIN: Final = 1.0  # A renewal that is due sooner gets its thread at once.


class _Starter:
    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._lock = threading.Lock()
        self._young: list[tuple[Callable[[], None], threading.Event]] = []
        self._is_running = False

    def add(self, renew: Callable[[], None], over: threading.Event) -> None:
        with self._lock:
            self._young.append((renew, over))
            was_running, self._is_running = self._is_running, True
        try:
            if not was_running:
                _start(self._serve)  # It waits, which under gevent must not happen with the lock held.
        except BaseException:
            over.set()
            self._is_running = False
            raise

    def _serve(self) -> None:
        never = threading.Event()
        while not never.wait(_START_INTERVAL_S):
            with self._lock:
                young, self._young = self._young, []
                if not young:
                    self._is_running = False
                    return
            for renew, over in young:
                if over.is_set():
                    continue
                try:
                    _start(renew)
                except RuntimeError:  # No thread can be started now.
                    self.add(renew, over)


_starter = _Starter()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_starter.reset)


def start_renewing(renew: Callable[[], None], due_in: float, over: threading.Event) -> None:
    """Runs `renew` in a thread of its own within `due_in` seconds, unless `over` is set first."""
    if due_in < _DUE_S_MIN:
        _start(renew)
    else:
        _starter.add(renew, over)


def _start(function: Callable[[], None]) -> None:
    threading.Thread(target=function, name="hapax", daemon=True).start()
