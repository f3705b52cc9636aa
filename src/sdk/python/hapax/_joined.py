"""One step cannot vouch for another: an exception that came out of a future says nothing about the steps beside it.

A traceback shows most futures. It does not show that of `asyncio.gather`, so this module makes that one note its exception."""

import asyncio
import concurrent.futures
import itertools
import traceback
from collections.abc import Iterator
from types import FrameType
from typing import Any, Final

from ._scope import Scope, scopes
from .errors import NothingHappened

REMEDY: Final = "it came out of a task or a future, and another step may have happened. Catch it, and raise a new one in the work"

#: These use a future to call one function in another thread or task.
_ADAPTERS: Final = ("anyio", "asgiref", "asyncio", "concurrent", "hapax", "starlette")
#: The functions that hand out the exception of one step, by their module.
_COLLECTORS: Final = (
    ("asyncio.tasks", "_wait_for_one"), ("concurrent.futures._base", "result_iterator"), ("multiprocessing.pool", "get"),
    ("multiprocessing.pool", "next"),
)


def is_of_one_step(error: BaseException, scope: Scope) -> bool:
    """Whether the function of this scope only passes on what one of its steps has raised."""
    if any(error is it for it in scope.gathered) or (isinstance(error, NothingHappened) and error._is_of_subtask):
        return True

    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    if any(_place(frame) in _COLLECTORS for frame in frames):
        return True
    return any(
        inner.f_code is concurrent.futures.Future.result.__code__ or any(_holds(it, error) for it in _variables(frame))
        for frame, inner in itertools.pairwise(frames) if _place(frame)[0].partition(".")[0] not in _ADAPTERS
    )


def _place(frame: FrameType) -> tuple[str, str]:
    return str(frame.f_globals.get("__name__")), frame.f_code.co_name


def _variables(frame: FrameType) -> Iterator[object]:
    for value in list(frame.f_locals.values()):
        yield from tuple(value) if type(value) in (list, tuple, set) else (value,)


def _holds(value: Any, error: BaseException) -> bool:
    # Not `isinstance`, which wakes lazy proxies; not `exception()`, which would silence the report of an unseen failure.
    return issubclass(type(value), asyncio.Future) and getattr(value, "_exception", None) is error


def _set_gathered_exception(future: Any, error: BaseException) -> None:
    if len(future._children) > 1:
        for scope in scopes():
            scope.gathered.append(error)
    asyncio.Future.set_exception(future, error)


vars(asyncio.tasks)["_GatheringFuture"].set_exception = _set_gathered_exception
