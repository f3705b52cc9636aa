"""The works, lookups and handlers that have led to the code that runs now. Tasks inherit them, and so do threads with a context."""

import asyncio
import contextlib
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Any


class Scope:
    """One run of an application's function. `on_claim` is called for each claim that is made within it."""

    def __init__(self, on_claim: Callable[[], None] | None = None) -> None:
        self.on_claim = on_claim
        #: The exceptions that `asyncio.gather` has passed on for one of several steps.
        self.gathered: list[BaseException] = []

    @contextlib.contextmanager
    def entered(self) -> Iterator[None]:
        token = _scopes.set((*_scopes.get(), self))
        outer_task = own_task.set(None)
        try:
            yield
        finally:
            own_task.reset(outer_task)
            _scopes.reset(token)


class RequestScope(Scope):
    """One run of a protected request's handler."""

    def __init__(self, on_claim: Callable[[], None], name_flow: Callable[[str, str, object], None], only_flows: bool) -> None:
        super().__init__(on_claim)
        #: Takes a flow's tenant, operation and key. It blocks, and the flow must not be claimed unless it returns.
        self.name_flow = name_flow
        #: Whether the handler has no effect outside its flows.
        self.only_flows = only_flows
        #: The request's claim, if it has one.
        self.execution: Any = None
        #: The operations of the flows that have taken its key.
        self.flows: set[str] = set()
        #: For each call of a flow that is not known to have ended: why.
        self.unended: dict[object, Any] = {}

    @property
    def unfinished(self) -> Any:
        """Why one of its flows has not ended, or None."""
        return next(reversed(self.unended.copy().values()), None)


_scopes: ContextVar[tuple[Scope, ...]] = ContextVar("hapax_scopes", default=())

#: The task that awaits the innermost work or lookup.
own_task: ContextVar[asyncio.Task[object] | None] = ContextVar("hapax_own_task", default=None)


def scopes() -> tuple[Scope, ...]:
    """From the outside in."""
    return _scopes.get()


def note_claim() -> None:
    """A claim is about to be made, so the handlers around it have begun their work."""
    for scope in scopes():
        if scope.on_claim:
            scope.on_claim()


def is_in_subtask() -> bool:
    """Whether this code runs in a task that a work or a lookup has started."""
    try:
        return own_task.get() not in (None, asyncio.current_task())
    except RuntimeError:  # A thread without an event loop.
        return False
