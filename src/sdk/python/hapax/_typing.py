"""The type of the decorator that `idempotent` returns, for type checkers."""

from collections.abc import Callable
from typing import Any, ParamSpec, Protocol, TypeVar, overload

P = ParamSpec("P")
R = TypeVar("R")
R_co = TypeVar("R_co", covariant=True)


# A type cannot say "these parameters without `run`", nor "any function that has `run`". So the usual places of `run` are listed,
# and the arguments of such a function are not checked.
class _RunFirst(Protocol[R_co]):
    def __call__(self, run: Any, *args: Any, **kwargs: Any) -> R_co: ...


class _RunAfterNone(Protocol[R_co]):
    def __call__(self, *, run: Any) -> R_co: ...


class _RunAfterOne(Protocol[R_co]):
    def __call__(self, a: Any, /, *, run: Any) -> R_co: ...


class _RunAfterTwo(Protocol[R_co]):
    def __call__(self, a: Any, b: Any, /, *, run: Any) -> R_co: ...


class _RunAfterThree(Protocol[R_co]):
    def __call__(self, a: Any, b: Any, c: Any, /, *, run: Any) -> R_co: ...


class _RunAfterFour(Protocol[R_co]):
    def __call__(self, a: Any, b: Any, c: Any, d: Any, /, *, run: Any) -> R_co: ...


_TakesRun = _RunFirst[R] | _RunAfterNone[R] | _RunAfterOne[R] | _RunAfterTwo[R] | _RunAfterThree[R] | _RunAfterFour[R]


class Decorator(Protocol):
    """Keeps the parameters and the result type of a function."""

    @overload
    def __call__(self, function: _TakesRun[R], /) -> Callable[..., R]: ...

    @overload
    def __call__(self, function: Callable[P, R], /) -> Callable[P, R]: ...
