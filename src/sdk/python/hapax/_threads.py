"""Threads that are used again: starting one costs more than the rest of a call.

A function never queues for a thread. No thread keeps the process alive, idle ones end, and a fork starts its own."""

import os
import threading
from collections.abc import Callable
from typing import Final

_IDLE_TIMEOUT_S: Final = 2.0


class _Worker:
    def __init__(self, job: Callable[[], object]) -> None:
        self.jobs = [job]
        self.wake = threading.Lock()
        self.wake.acquire()

    def serve(self) -> None:
        while True:
            self.jobs.pop()()
            _idle[self] = None
            if not self.wake.acquire(timeout=_IDLE_TIMEOUT_S):
                try:
                    del _idle[self]
                except KeyError:  # `submit` has taken this worker meanwhile.
                    self.wake.acquire()
                else:
                    return


#: Removing a worker is atomic, and whichever thread does so decides what becomes of it.
_idle: dict[_Worker, None] = {}
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_idle.clear)


def submit(job: Callable[[], object]) -> None:
    """Runs `job` in another thread at once."""
    try:
        worker, _ = _idle.popitem()
    except KeyError:
        threading.Thread(target=_Worker(job).serve, name="hapax", daemon=True).start()
    else:
        worker.jobs.append(job)
        worker.wake.release()
