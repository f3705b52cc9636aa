"""Finishes the flows that their callers have left: it asks the nodes for those that are due, and claims each as it has seen it."""

import asyncio
import contextlib
import contextvars
import logging
import sys
import threading
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Final, Self

from .._aio import AsyncClient, AsyncRun, apart, start
from .._client import Client, shared_client
from .._forms import BadValueError
from .._lazy import is_loop_running
from .._text import shown_tenant
from ..errors import Answer, HapaxError, InDoubt, InFlight, Rejected
from .decorator import ATTRIBUTE, Flow

_log = logging.getLogger("hapax")
_POLL_INTERVAL_S: Final = 0.5


def flow_of(function: Callable[..., Any]) -> Flow:
    """Raises BadValueError unless it is decorated with `hapax.flow`."""
    if not isinstance(found := getattr(function, ATTRIBUTE, None), Flow):
        raise BadValueError(f"{function!r} is no flow: decorate it with hapax.flow")
    return found


def client_of(flow: Flow) -> Client:
    client: Client = flow.client._client if isinstance(flow.client, AsyncClient) else flow.client or shared_client()
    return client


def resume(flow: Flow, row: Answer, loop: asyncio.AbstractEventLoop | None, is_stopping: Callable[[], bool] = bool) -> None:
    """Runs one attempt, outside of any request. An asynchronous flow runs on `loop`."""
    call, client = flow.resumption(row, is_stopping), client_of(flow)

    async def attempt() -> None:
        await start(client, AsyncRun, call.subject, call.work, call.options)

    if loop and flow.is_async:
        contextvars.Context().run(asyncio.run_coroutine_threadsafe, attempt(), loop).result()
    else:
        contextvars.Context().run(lambda: client.execute(*call.subject, call.work, **call.options))


class Worker:
    """Runs unfinished flows in threads of this process. Any number of workers may run beside each other.

    It serves `tenant` and those below it; by default, that of each flow's client. Asynchronous flows run on the event loop in which
    it is started, or else on one of its own."""

    def __init__(self, flows: Iterable[Callable[..., Any]], *, tenant: str | None = None, concurrency: int = 8) -> None:
        self._flows, self._tenant, self._concurrency = [flow_of(it) for it in flows], tenant, concurrency
        if len({it.operation for it in self._flows}) < len(self._flows):
            raise BadValueError("two flows have one operation, so a worker could not tell their records apart")
        if not isinstance(concurrency, int) or concurrency < 1:
            raise BadValueError(f"concurrency must be a whole number from 1, not {concurrency!r}")
        self._stopping = threading.Event()
        self._thread: threading.Thread | None = None
        self._loop: asyncio.AbstractEventLoop | None = None

    def start(self) -> Self:
        """Returns at once. After a fork, start it in the child."""
        if self._thread:
            raise RuntimeError("a worker starts once")
        self._loop = asyncio.get_running_loop() if is_loop_running() else None
        self._thread = threading.Thread(target=self._serve, name="hapax-worker", daemon=True)
        self._thread.start()
        return self

    def stop(self) -> None:
        """Lets running steps end, and waits for that. Their flows are left to other workers. On an event loop, use `astop`."""
        self._stopping.set()
        needs_this_thread = is_loop_running() and any(it.is_async for it in self._flows)
        if self._thread and not needs_this_thread:
            self._thread.join()

    async def astop(self) -> None:
        await apart(self.stop)

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.stop()

    async def __aenter__(self) -> Self:
        return self.start()

    async def __aexit__(self, *_: object) -> None:
        await self.astop()

    def _is_stopping(self) -> bool:
        return self._stopping.is_set() or not threading.main_thread().is_alive()

    def _serve(self) -> None:
        slots = threading.BoundedSemaphore(self._concurrency)
        with contextlib.ExitStack() as stack:
            if self._loop is None and any(it.is_async for it in self._flows):
                self._loop = asyncio.new_event_loop()
                threading.Thread(target=self._loop.run_forever, name="hapax-worker", daemon=True).start()
                stack.callback(self._loop.call_soon_threadsafe, self._loop.stop)
            # The interpreter waits for these threads at its exit.
            pool = stack.enter_context(ThreadPoolExecutor(self._concurrency, "hapax-worker"))

            last_errors: dict[str, str] = {}
            while not self._is_stopping():
                for flow in self._flows:
                    try:
                        self._take_due(flow, pool, slots)
                        last_errors.pop(flow.operation, None)
                    except Exception as error:
                        if last_errors.get(flow.operation) != str(error) and not self._is_stopping():
                            _log.error("a worker cannot list the unfinished flows of %s: %s", flow.operation, error)
                        last_errors[flow.operation] = str(error)
                self._stopping.wait(_POLL_INTERVAL_S)

    def _take_due(self, flow: Flow, pool: ThreadPoolExecutor, slots: threading.BoundedSemaphore) -> None:
        client, own = client_of(flow), flow._options.get("tenant")
        tenant = self._tenant or (own if isinstance(own, str) else client._tenant)
        for row in client._pages("/v1/flows", {"tenant": tenant, "operation": flow.operation, "due": "true"}):
            slots.acquire()
            if self._is_stopping():
                slots.release()
                return
            pool.submit(self._resume, flow, row).add_done_callback(lambda _: slots.release())

    def _resume(self, flow: Flow, row: Answer) -> None:
        subject = f"the flow {flow.operation} in {shown_tenant(row['tenant'])}, key {row['key']!r}"
        try:
            resume(flow, row, self._loop, self._is_stopping)
            _log.info("%s has ended", subject)
        except Rejected:
            _log.info("%s has ended with a refusal", subject)
        except (InFlight, InDoubt) as error:
            _log.warning("%s: %s", subject, error, exc_info=error.__cause__)
        except Exception as error:
            if not isinstance(error, HapaxError) or error.reply != "changed":  # Another worker was first.
                _log.exception("%s was not resumed", subject)
        finally:
            if django := sys.modules.get("django.db"):
                django.close_old_connections()
