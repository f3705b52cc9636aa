"""The options of `execute` that are used after the work has begun.

They are checked before the claim: later, an error would lose the outcome. The node checks the members of the claim itself."""

import inspect
import logging
import math
import numbers
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Final

from ._forms import BadValueError
from ._hints import signature_of

_log = logging.getLogger("hapax")
_RETENTION_MS_MAX: Final = 2**64 - 1
_ACCEPTED_MAX: Final = 4096
#: The calls that `accepts` has found to fit. Most work is a new closure over the same code.
_accepted: set[tuple[object, ...]] = set()

_UNITS_MS: Final = {"ms": 1, "s": 1000, "m": 60_000, "min": 60_000, "h": 3_600_000, "d": 86_400_000}

_Matcher = type[BaseException] | Callable[[Any], object]
#: A class of exceptions, a predicate of the exception, or several of either.
Exceptions = _Matcher | Iterable[_Matcher] | None
Hook = Callable[[Any], Any] | None


class ExceptionFilter:
    """The exceptions that the option `name` selects."""

    def __init__(self, name: str, given: Exceptions) -> None:
        self._name = name
        self._matchers: tuple[Any, ...] = ()
        if given is not None:
            self._matchers = tuple(given) if isinstance(given, Iterable) and not callable(given) else (given,)
        for matcher in self._matchers:
            if not (issubclass(matcher, BaseException) if isinstance(matcher, type) else _takes_one(matcher)):
                raise BadValueError(f"{name} takes exception classes and plain functions of one argument, not {matcher!r}")

    def matches(self, error: BaseException) -> bool:
        """Never raises: a predicate that fails selects nothing. A group matches only if each of its exceptions does too."""
        return self._selects(error) and (not isinstance(error, BaseExceptionGroup) or self._selects_each(error))

    def _selects(self, error: BaseException) -> bool:
        return any(isinstance(error, it) if isinstance(it, type) else self._holds(it, error) for it in self._matchers)

    def _selects_each(self, group: Any) -> bool:
        """One step cannot vouch for another. A predicate may be written for groups, so it also gets a group of each part."""

        def selects_alone(part: BaseException) -> bool:
            return any(self._holds(it, group.derive([part])) for it in self._matchers if not isinstance(it, type))

        return all(
            self._selects_each(it) if isinstance(it, BaseExceptionGroup) else selects_alone(it) or self._selects(it)
            for it in group.exceptions
        )

    def _holds(self, predicate: Callable[[Any], object], error: BaseException) -> bool:
        if not isinstance(error, Exception):  # An interrupt says nothing about the effect.
            return False
        try:
            verdict = predicate(error)
            return bool(verdict) and not inspect.isawaitable(verdict) and not inspect.isgenerator(verdict)
        except Exception:
            _log.exception("a predicate in `%s` failed, and counts as false", self._name)
            return False


@dataclass(frozen=True)
class Recovery:
    """The application's lookup, and how long a key is in doubt before it is called."""

    lookup: Callable[..., Any]
    after: timedelta


def recovery_of(lookup: Any, after: object, arguments: tuple[str, ...] = ("the doubt",),
                names: tuple[str, str] = ("recover", "recover_after")) -> Recovery:
    """Raises BadValueError unless both are valid."""
    if not callable(lookup) or not accepts(lookup, arguments, {}):
        raise BadValueError(f"{names[0]} must be a function of {' and '.join(arguments)}, not {lookup!r}")
    if not isinstance(after, timedelta) or after < timedelta(0):
        raise BadValueError(f"{names[1]} must be a timedelta after which an attempt can no longer take effect, not {after!r}")
    return Recovery(lookup, after)


@dataclass(frozen=True)
class Options:
    """Checked options."""

    wait_ms: float
    mark: bool
    rejected: ExceptionFilter
    retryable: ExceptionFilter
    retention_ms: int | None
    encode: Hook
    decode: Hook
    recovery: Recovery | None
    complete_on_commit: bool


def take_options(given: dict[str, Any]) -> Options:
    """Removes the options from `given`, which leaves the members of the claim. Raises BadValueError."""
    wait_ms, mark, retention_ms = given.pop("wait_ms", 30_000), given.pop("mark", True), given.pop("retention_ms", None)
    if not isinstance(wait_ms, numbers.Real) or not math.isfinite(wait_ms):
        raise BadValueError(f"wait_ms must be a number, not {wait_ms!r}")
    if mark not in (True, False, None):
        raise BadValueError(f"mark must be True or False, not {mark!r}")
    if retention_ms is not None and not _is_retention(retention_ms):
        raise BadValueError(f"retention_ms must be a whole number from 0, not {retention_ms!r}")
    hooks = {name: given.pop(name, None) for name in ("encode", "decode")}
    for name, hook in hooks.items():
        if hook is not None and not _takes_one(hook):
            raise BadValueError(f"{name} must be a plain function of one argument, not {hook!r}")
    on_commit = given.pop("complete_on_commit", None)
    if on_commit is not None and not isinstance(on_commit, bool):
        raise BadValueError(f"complete_on_commit must be True or False, not {on_commit!r}")
    lookup, after = given.pop("recover", None), given.pop("recover_after", None)
    if (window_ms := duration_ms("repeat_within", given.pop("repeat_within", None))) is not None:
        given["repeat_within_ms"] = window_ms
    return Options(
        wait_ms=float(wait_ms),
        mark=bool(mark) and window_ms is None,
        rejected=ExceptionFilter("rejected", given.pop("rejected", None)),
        retryable=ExceptionFilter("retryable", given.pop("retryable", None)),
        retention_ms=None if retention_ms is None else int(retention_ms),
        recovery=None if lookup is None and after is None else recovery_of(lookup, after),
        complete_on_commit=bool(on_commit),
        **hooks,
    )


def duration_ms(name: str, given: object) -> int | None:
    """A timedelta, or a text such as "23h". Raises BadValueError, also for a number, whose unit would be a guess."""
    if given is None:
        return None
    if isinstance(given, timedelta) and given >= timedelta(0):
        return given // timedelta(milliseconds=1)
    if isinstance(given, str) and (match := re.fullmatch(r"([0-9]+(?:\.[0-9]+)?) ?([a-z]+)", given)) and match[2] in _UNITS_MS:
        return round(float(match[1]) * _UNITS_MS[match[2]])
    raise BadValueError(f'{name} must be a timedelta, or a text such as "90s", "15min" or "23h"; not {given!r}')


def check_work(work: object) -> None:
    """Raises BadValueError unless the work can be called with a `Run`."""
    if not callable(work) or not accepts(work, (None,), {}):
        raise BadValueError(f"the work must be a function of one argument, the run; not {work!r}")


def accepts(function: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> bool:
    """False if calling the function with these arguments is certain to fail before its body begins."""
    if not inspect.isfunction(function) or hasattr(function, "__signature__"):  # Other signatures may be untrue.
        return True
    shape = (function.__code__, len(function.__defaults__ or ()), tuple(function.__kwdefaults__ or ()), len(args), *kwargs)
    if shape not in _accepted:
        try:
            signature_of(function, follow_wrapped=False).bind(*args, **kwargs)
        except TypeError:
            return False
        if len(_accepted) >= _ACCEPTED_MAX:
            _accepted.clear()
        _accepted.add(shape)
    return True


def _takes_one(function: object) -> bool:
    is_alias = type(function).__module__ == "typing"  # `Union[A, B]` is callable, but no predicate.
    return callable(function) and not is_alias and not inspect.iscoroutinefunction(function) and accepts(function, (None,), {})


def _is_retention(value: Any) -> bool:
    return isinstance(value, (int, float)) and not isinstance(value, bool) and 0 <= value <= _RETENTION_MS_MAX and value % 1 == 0
