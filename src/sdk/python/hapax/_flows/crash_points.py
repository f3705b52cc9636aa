"""The places at which `hapax.testing.crash_everywhere` lets a flow crash. Outside of it, they do nothing."""

from typing import Any, Protocol


class Crashed(BaseException):
    """Stands for the death of the process."""


class Plan(Protocol):
    def reach(self, place: str) -> None:
        """Raises Crashed if this is the place."""

    def note_attempt(self, claim: dict[str, Any]) -> None:
        """An attempt at a flow begins."""

    def note_step(self, name: str, end: dict[str, Any] | None) -> None:
        """A step that is no read is about to run, or has just ended."""


plan: Plan | None = None


def reach(place: str) -> None:
    if plan:
        plan.reach(place)
