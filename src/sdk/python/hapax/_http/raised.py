"""Whether a response that was made of an exception says what happened, or only covers a crash."""

import traceback
from collections.abc import Iterator, Mapping
from dataclasses import dataclass


@dataclass(frozen=True)
class Raised:
    """`error` is None if the framework does not show it. Only the framework's own HTTP exceptions have `intended_status`."""

    error: BaseException | None
    intended_status: int | None = None
    #: Whether the framework's own checks raised it before the handler.
    is_before_handler: bool = False

    def is_crash(self, status: int, outcomes: Mapping[str, str]) -> bool:
        """For a response without `Hapax-Outcome`."""
        if status >= 500:
            return True
        if status < 400:
            return self.intended_status is None or self.intended_status >= 400
        releases = outcomes[str(status)] == "release" if str(status) in outcomes else status == 401
        sources = [self.error] if self.intended_status is None else []
        return releases and (any(_has_status(source, status) for source in sources) or passes_on(self.error, status))


def passes_on(error: BaseException | None, status: int) -> bool:
    """Whether the exception was raised for one with the same status."""
    return any(_has_status(cause, status) for cause in _causes(error))


def places_of(error: BaseException | None) -> list[tuple[str, str]]:
    """The module and the function of each frame that the exception has left, from the outside in."""
    frames = traceback.walk_tb(error.__traceback__) if error else ()
    return [(str(frame.f_globals.get("__name__")), frame.f_code.co_name) for frame, _ in frames]


def _has_status(error: BaseException | None, status: int) -> bool:
    """Another service's 401 or 429 says nothing about what the handler did before it asked."""
    holders = (error, getattr(error, "response", None))
    return any(getattr(it, name, None) == status for it in holders for name in ("status", "status_code", "http_status", "code"))


def _causes(error: BaseException | None) -> Iterator[BaseException]:
    seen = {id(error)}
    while error is not None and (error := error.__cause__ or error.__context__) is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
