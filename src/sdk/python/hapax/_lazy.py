"""Values that stand for work which has not run yet: awaitables, iterators and futures.

Success is recorded only once such a value has run to its end. The value that the work returns decides, because a wrapper hides
what kind of function it wraps. The layers that were removed are stored with the result, so a retry gets the same kind of value."""

import asyncio
import concurrent.futures
import contextlib
import enum
import inspect
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Sequence
from typing import Any, Final

from ._forms import LEAVES, TEXTS, record_fields
from ._scope import own_task
from ._traits import Traits, traits_of

_LOOP_CHECK_INTERVAL_S: Final = 5.0
_WITHOUT_PARTS: Final = LEAVES | TEXTS


class Layer(enum.Enum):
    """A kind of lazy value. The values are stored."""

    AWAITABLE = "awaitable"
    ASYNC_ITERATOR = "async-iterator"
    ITERATOR = "iterator"
    FUTURE = "future"


#: `finish`, or a function like it.
Finish = Callable[[Any], tuple[Any, list[Layer]]]


def layer_of(value: object) -> Layer | None:
    """What kind of lazy value this is, if any."""
    if value is None or isinstance(value, (dict, list, tuple, str, int, float)):  # Data, whatever methods a subclass adds.
        return None
    if inspect.isawaitable(value):
        return Layer.AWAITABLE
    if isinstance(value, concurrent.futures.Future):
        return Layer.FUTURE
    if isinstance(value, (Iterator, AsyncIterator)) and not hasattr(type(value), "read") and not hasattr(value, "fetchone"):
        return Layer.ITERATOR if isinstance(value, Iterator) else Layer.ASYNC_ITERATOR  # Files and cursors are not work.
    return None


def needs_loop(value: object) -> bool:
    """Whether only an event loop can run the value."""
    return layer_of(value) in (Layer.AWAITABLE, Layer.ASYNC_ITERATOR)


def is_loop_running() -> bool:
    """Whether this thread is running an event loop."""
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True


def discard(value: object) -> None:
    """Makes sure that a coroutine which is refused does not run later, without a claim."""
    if inspect.iscoroutine(value) and inspect.getcoroutinestate(value) == inspect.CORO_CREATED:
        value.close()


def finish(value: Any) -> tuple[Any, list[Layer]]:
    """Runs a value to its end in this thread; returns the outcome and the layers, from the outside in."""
    layers: list[Layer] = []
    while layer := layer_of(value):
        if needs_loop(value):
            value, inner = _on_new_loop(value)
            return value, layers + inner
        layers.append(layer)
        value = list(value) if layer is Layer.ITERATOR else value.result()
    return value, layers


async def finish_async(value: Any) -> tuple[Any, list[Layer]]:
    """`finish` on the running event loop."""
    entered = own_task.set(asyncio.current_task())
    try:
        return await _unwrapped(value)
    finally:
        with contextlib.suppress(ValueError):  # A coroutine that is collected ends in another context.
            own_task.reset(entered)


async def _unwrapped(value: Any) -> tuple[Any, list[Layer]]:
    layers: list[Layer] = []
    while layer := layer_of(value):
        before = value
        if layer is Layer.ITERATOR:
            value = list(value)
        elif layer is Layer.ASYNC_ITERATOR:
            value = [item async for item in value]
        else:
            value = await (value if layer is Layer.AWAITABLE else asyncio.wrap_future(value))
        if value is before:  # Some models and connections are awaitable, and give themselves.
            break
        layers.append(layer)
    return value, layers


def finish_on(loop: asyncio.AbstractEventLoop, value: Any) -> tuple[Any, list[Layer]]:
    """`finish` for a thread beside `loop`, on which awaitables run."""
    if not needs_loop(value):
        return finish(value)
    future = asyncio.run_coroutine_threadsafe(finish_async(value), loop)
    while not concurrent.futures.wait([future], _LOOP_CHECK_INTERVAL_S).done:
        if future.cancelled() or not loop.is_running():
            raise RuntimeError("the event loop has stopped")
    return future.result()


def _on_new_loop(value: object) -> tuple[Any, list[Layer]]:
    if is_loop_running():
        discard(value)
        raise TypeError("the work is asynchronous, and Client would block the event loop that must run it: use AsyncClient")
    loop = asyncio.new_event_loop()  # `asyncio.run` would unset the thread's own loop.
    try:
        return loop.run_until_complete(finish_async(value))
    finally:
        try:
            for task in (left := asyncio.all_tasks(loop)):
                task.cancel()
            if left:
                loop.run_until_complete(asyncio.wait(left))
            loop.run_until_complete(loop.shutdown_asyncgens())
        finally:
            loop.close()


def check_finished(result: object) -> None:
    """Raises TypeError if any part of a result is work that has not run."""
    stack, seen, unfinished = [result], {}, []
    while stack:
        value = stack.pop()
        traits = traits_of(value)
        if traits.is_scalar or id(value) in seen:
            continue
        seen[id(value)] = value  # Keeps the id in use.
        if traits.may_be_lazy and _is_unfinished(value):
            unfinished.append(value)
            continue
        try:
            stack += [part for part in _parts(value, traits) if type(part) not in _WITHOUT_PARTS]
        except Exception:  # Such a value has no JSON form either, and is reported as that.
            continue
    for value in unfinished:
        discard(value)
    if unfinished:
        raise TypeError(f"the result holds a {type(unfinished[0]).__name__} that has not run: finish it within the work")


def _parts(value: Any, traits: Traits) -> list[Any]:
    if traits.is_sequence or traits.is_set:
        return list(value)
    return list((value if traits.is_mapping else record_fields(value) or {}).values())


def _is_unfinished(value: object) -> bool:
    if isinstance(value, (asyncio.Future, concurrent.futures.Future)):
        return not value.done()
    if type(value).__module__ == "contextlib" and hasattr(value, "gen"):  # Its body runs when it is entered.
        return True
    return isinstance(value, Coroutine) or layer_of(value) in (Layer.ITERATOR, Layer.ASYNC_ITERATOR)


def restore(value: Any, layers: Sequence[Layer]) -> Any:
    """Wraps a finished value in these layers again."""
    for layer in reversed(layers):
        if layer is Layer.AWAITABLE:
            value = _ready(value)
        elif layer is Layer.FUTURE:
            future: concurrent.futures.Future[Any] = concurrent.futures.Future()
            future.set_result(value)
            value = future
        else:
            value = (item for item in value) if layer is Layer.ITERATOR else _items(value)
    return value


async def _ready(value: Any) -> Any:
    return value


async def _items(items: Any) -> AsyncIterator[Any]:
    for item in items:
        yield item
