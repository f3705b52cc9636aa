"""The clock of leases and timeouts: it never goes back, and it counts the time in which the machine was suspended."""

import time
from collections.abc import Callable
from functools import partial
from typing import Final

_SUSPEND_S_MIN: Final = 1.0


class SuspendAwareClock:
    """A monotonic clock that also advances when the wall clock leaps ahead of it, as after a suspend."""

    def __init__(self, monotonic: Callable[[], float], wall: Callable[[], float]) -> None:
        self._monotonic, self._wall = monotonic, wall
        self._state = (wall() - monotonic(), 0.0)  # One attribute, so that threads see a consistent pair.

    def __call__(self) -> float:
        last_offset, suspended = self._state
        wall, monotonic = self._wall(), self._monotonic()
        leap = wall - monotonic - last_offset
        if abs(leap) >= _SUSPEND_S_MIN:
            suspended += max(leap, 0.0)
            self._state = (wall - monotonic, suspended)
        return monotonic + suspended


#: Seconds.
now: Callable[[], float] = (
    partial(time.clock_gettime, time.CLOCK_BOOTTIME) if hasattr(time, "CLOCK_BOOTTIME")
    else SuspendAwareClock(time.monotonic, time.time)
)
