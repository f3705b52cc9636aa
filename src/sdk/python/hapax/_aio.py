"""The same for asyncio.

Each call has a thread: the lease is renewed even while work holds up the event loop, no connection is bound to a loop, and
work whose caller was cancelled, as when a customer hangs up, runs on and is recorded. Calls that become ready in
the same turn of the loop share a request."""

import asyncio
import contextvars
import threading
import uuid
from collections.abc import Awaitable, Callable, Coroutine
from concurrent.futures import Future, wait
from datetime import timedelta
from functools import partial
from typing import Any, overload

from ._attempt import Driver
from ._client import Client
from ._doubt import Doubt
from ._flows.attempts import attempt_of
from ._lazy import Layer, finish_async, finish_on
from ._options import check_work
from ._recover import Reconciled
from ._run import Executed, Run, T, spawn
from ._threads import submit
from ._turn import Turn, reserve_seat, use_seat
from .errors import Answer, NothingHappened

_STOPPED_S = 5.0  # An event loop that does nothing for so long has stopped for good.


async def apart(function: Callable[..., T], *args: Any, **kwargs: Any) -> T:
    return await asyncio.wrap_future(spawn(contextvars.copy_context().run, function, *args, **kwargs))


def _seated(function: Callable[[], T]) -> Future[T]:
    """Runs it in another thread, where its first call has a seat in this turn of the loop. It cannot be cancelled."""
    future: Future[T] = Future()
    future.set_running_or_notify_cancel()
    context, seat = contextvars.copy_context(), reserve_seat()

    def run() -> None:
        use_seat(seat)
        try:
            future.set_result(context.run(function))
        except BaseException as error:
            future.set_exception(error)
        finally:
            use_seat(None)

    submit(run)
    return future


async def _in_turn(function: Callable[..., T], /, *args: Any, **kwargs: Any) -> T:
    return await asyncio.wrap_future(_seated(partial(function, *args, **kwargs)))


def _schedule(coroutine: Coroutine[Any, Any, T], loop: asyncio.AbstractEventLoop) -> Future[T]:
    try:
        return asyncio.run_coroutine_threadsafe(coroutine, loop)
    except RuntimeError:
        coroutine.close()
        raise


class AsyncRun(Run):
    """What a coroutine is given: its hold on the claim."""

    async def checkpoint(self, point: Any) -> None:  # type: ignore[override]
        await _in_turn(super().checkpoint, point)

    async def mark(self) -> None:  # type: ignore[override]
        await _in_turn(super().mark)

    def step(self, name: str, work: Callable[[str], Awaitable[T] | T], **options: Any) -> Awaitable[T]:  # type: ignore[override]
        return self._pass("step", name, work, **options)  # type: ignore[no-any-return]

    def transaction(self, name: str, database: Any, work: Callable[[Any], Awaitable[T] | T],  # type: ignore[override]
                    **options: Any) -> Awaitable[T]:
        return self._pass("transaction", name, work, database=database, **options)  # type: ignore[no-any-return]

    def read(self, name: str, work: Callable[[], Awaitable[T] | T], **options: Any) -> Awaitable[T]:  # type: ignore[override]
        return self._pass("read", name, work, **options)  # type: ignore[no-any-return]

    def _pass(self, *step: Any, **options: Any) -> Any:
        """The step begins at once, so one that nobody awaits is not skipped."""
        journal = self._in_flow()
        return journal.watch(step[1], _seated(journal.prepare(*step, **options)))

    async def wait_lost(self, timeout: float | None = None) -> bool:  # type: ignore[override]
        return await apart(super().wait_lost, timeout)


class AsyncClient:
    """`Client` for coroutines: the same arguments, and the same exceptions."""

    def __init__(self, nodes: str | list[str] | None = None, **options: Any) -> None:
        self._client = Client(nodes, **options)

    async def close(self) -> None:
        """`Client.close`, which here also waits for the claims and the work of callers that were cancelled."""
        await apart(self._client.close)

    async def call(self, verb: str, operation: str, key: str | bytes, **members: Any) -> Answer:
        return await _in_turn(self._client.call, verb, operation, key, **self._client._traced(members))

    async def reconcile(self, operation: str, function: Callable[[Doubt], Any], after: timedelta, **options: Any) -> Reconciled:
        finish = partial(finish_on, asyncio.get_running_loop())
        return await apart(self._client._reconcile, finish, operation, function, after, **options)

    async def prune(self, database: Any) -> int:
        return await apart(self._client._prune, partial(finish_on, asyncio.get_running_loop()), database)

    @overload
    async def execute(self, operation: str, key: str | bytes | uuid.UUID, request: Any, work: Callable[[Any], Awaitable[T]],
                      **options: Any) -> Executed[T]: ...

    @overload
    async def execute(self, operation: str, key: str | bytes | uuid.UUID, request: Any, work: Callable[[Any], T],
                      **options: Any) -> Executed[T]: ...

    async def execute(self, operation: str, key: str | bytes | uuid.UUID, request: Any, work: Callable[[Any], Any],
                      **options: Any) -> Executed[Any]:
        return await start(self._client, AsyncRun, (operation, key, request), work, options)


def start(client: Client, kind: type[Run], call: tuple[str, Any, Any], work: Callable[[Any], Any],
          options: dict[str, Any]) -> Coroutine[Any, Any, Executed[Any]]:
    """Begins `execute` of an operation, a key and a request at once, with the work on the running event loop."""
    check_work(work)
    # A lookup must not go through `drive`, whose own NothingHappened would release the earlier attempt's key.
    finish = partial(finish_on, asyncio.get_running_loop())
    attempt = attempt_of(client._tenant, *call, client._traced(options), work, finish)
    return on_loop(lambda drive: client._execute(attempt, kind, drive, finish), work, on_gone=client._marks.give_ups.include)


def on_loop(execute: Callable[[Driver], Executed[Any]], work: Callable[[Any], Any], has_begun: bool = False,
            on_gone: Callable[[Future[Any]], None] | None = None) -> Coroutine[Any, Any, Executed[Any]]:
    """Begins `execute` in a thread at once, with the work on the running event loop.

    `on_gone` gets the thread's future if the caller leaves first. The thread records work that has begun, and else releases its grant."""
    loop, gone, began = asyncio.get_running_loop(), threading.Event(), threading.Event()
    seats: list[Turn] = []  # For the call that records the result.
    if has_begun:
        began.set()

    async def begin(run: Run) -> tuple[Any, list[Layer]]:
        began.set()
        if gone.is_set() and not has_begun:
            raise NothingHappened("the caller has gone")
        if not isinstance(run, AsyncRun):
            run._allow_await()
            return await finish_async(work(run))
        value, layers = await finish_async(work(run))
        return value, layers[1:] if layers[:1] == [Layer.AWAITABLE] else layers  # The caller awaits `execute` instead.

    async def begin_and_reserve(run: Run) -> tuple[Any, list[Layer]]:
        ended = await begin(run)
        seats.append(reserve_seat())
        return ended

    def work_there(run: Run) -> tuple[Any, list[Layer]]:
        use_seat(None)
        future, turned = None, threading.Event()
        while not loop.is_closed() and (future is None or turned.is_set() or loop.is_running()):
            try:
                future, turned = future or _schedule(begin_and_reserve(run), loop), threading.Event()
                loop.call_soon_threadsafe(turned.set)
            except RuntimeError:  # The loop has just been closed.
                if future is None or not future.done():
                    break
            if wait([future], _STOPPED_S).done:
                if future.cancelled() and not began.is_set():  # A loop that ends cancels its tasks, also before their first step.
                    break
                use_seat(seats.pop() if seats else None)
                return future.result()
        gone.set()  # Before the look at `began`: if the loop runs again, the work does not begin.
        if future and not loop.is_closed():
            future.cancel()
        raise (RuntimeError if began.is_set() else NothingHappened)("the event loop has stopped")

    executing = _seated(partial(execute, work_there))

    async def outcome() -> Executed[Any]:
        try:
            return await asyncio.wrap_future(executing)
        finally:
            gone.set()
            if on_gone and not executing.done():
                on_gone(executing)

    return outcome()
