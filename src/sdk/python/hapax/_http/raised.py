"""Whether a response that was made of an exception says what happened, or only covers a crash."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Final

RELEASING: Final = frozenset({401, 403, 404, 405, 407, 408, 409, 411, 413, 414, 415, 421, 425, 426, 428, 429, 431})


@dataclass(frozen=True)
class Raised:
    """`error` is None if the framework does not show it. Only the framework's own HTTP exceptions have `intended_status`."""

    error: BaseException | None
    intended_status: int | None = None

    def is_crash(self, status: int, outcomes: Mapping[str, str], is_strict: bool) -> bool:
        """For a response without `Hapax-Outcome`."""
        if status >= 500:
            return True
        if status < 400:
            return self.intended_status is None or self.intended_status >= 400
        releases = outcomes[str(status)] == "release" if str(status) in outcomes else status in RELEASING
        sources = [self.error] if self.intended_status is None else []
        if is_strict:
            sources += _causes(self.error)
        return releases and any(_has_status(source, status) for source in sources)


def _has_status(error: BaseException | None, status: int) -> bool:
    """Another service's 404 or 429 says nothing about what the handler did before it asked."""
    holders = (error, getattr(error, "response", None))
    return any(getattr(it, name, None) == status for it in holders for name in ("status", "status_code", "http_status", "code"))


def _causes(error: BaseException | None) -> Iterator[BaseException]:
    seen = {id(error)}
    while error is not None and (error := error.__cause__ or error.__context__) is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
