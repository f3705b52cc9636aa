"""Ends the claim of an ASGI request outside of all the application's middleware, and holds its response back until then.

A request is finished when the application returns, or when its first background task begins and nothing can commit after that.
Starlette has a hook for neither, so `install` wraps two of its methods.
They change nothing for a request without a claim."""

import asyncio
import functools
from contextvars import ContextVar
from typing import Any, Final

from starlette.background import BackgroundTask
from starlette.middleware.errors import ServerErrorMiddleware
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from .._aio import apart
from .asgi_stack import has_open_dependencies
from .holder import Holder
from .response import Response

START: Final = "http.response.start"
BODY: Final = "http.response.body"
#: Where a scope has its outlet.
OUTLET: Final = "hapax.outlet"

_current: ContextVar[Outlet | None] = ContextVar("hapax_outlet", default=None)


class Outlet:
    """One call of `app`. The middleware within it sets `holder`."""

    def __init__(self, app: ASGIApp, send: Send) -> None:
        self.app = app
        self.holder: Holder | None = None
        #: Whether middleware between this and the holder may have a transaction.
        self.may_commit = False
        #: Whether such a transaction may end after the background tasks.
        self.may_commit_late = False
        #: Whether the claim stays open during the background tasks.
        self.awaits_background = False
        #: Whether the handler runs on without its caller. The middleware then calls `finish`.
        self.is_detached = False
        self.is_over = False
        #: Whether a background task has begun.
        self.has_background = False
        #: The scope that the handler has.
        self.inner_scope: Scope = {}
        self._send = send
        self._held: list[Message] = []
        self._is_overtaken = False  # The client was answered before the handler had responded.
        self._has_begun = False
        self._is_complete = False
        self._is_replaced = False

    async def run(self, scope: Scope, receive: Receive) -> None:
        scope[OUTLET] = self
        entered = _current.set(self)
        try:
            await self.app(scope, receive, self._send_for_app)
        except (Exception, asyncio.CancelledError) as error:
            if (holder := self._leave()) and holder.response:
                await apart(holder.fail, error)
                if holder.response.status >= 400:  # A success that has failed must not reach the client.
                    await self._flush()
            raise
        finally:
            _current.reset(entered)
        if self._leave():
            await self.finish()

    async def finish(self) -> None:
        """Ends the claim, and sends what is held back."""
        if self.holder and self.holder.is_open:
            if (self._is_overtaken or self.is_detached) and self.may_commit:
                await apart(self.holder.release, "the request ended in an outer middleware before the handler had responded")
            elif (other := await apart(self.holder.end)) and self._held and not self._has_begun:
                self._held = messages_of(other)
                self._is_replaced = True
        await self._flush()

    async def before_background(self) -> None:
        """A background task is about to begin."""
        if self.holder and self.holder.response and self.holder.response.is_whole and not self.has_background:
            self.has_background = True
            is_acknowledged = self.holder.route.is_webhook and self.holder.response.status < 300  # Its tasks are its work.
            self.awaits_background = is_acknowledged or self.may_commit_late or has_open_dependencies(self.inner_scope)
            if self._is_complete or self._is_overtaken or self.is_detached:
                await self._answer()

    def _leave(self) -> Holder | None:
        """The holder, if its handler has ended."""
        self.is_over = True
        self.is_detached |= not (self.holder and self.holder.response)
        return None if self.is_detached else self.holder

    async def _answer(self) -> None:
        """Responds before the background tasks. A success is recorded only when nothing can undo it any more."""
        await (self._flush() if self.awaits_background else self.finish())

    async def _send_for_app(self, message: Message) -> None:
        holder = self.holder
        if self._is_replaced:
            return
        if not holder or not holder.response or self._is_overtaken or self.is_detached:
            self._is_overtaken |= message["type"] == START
            await self._send(message)
            return

        if message["type"] == START and holder.is_open and holder.has_failed(message["status"]):
            await apart(holder.end, message["status"])
        if not self._held and not holder.is_open:
            await self._send(message)
            return

        # The end of a stream is held back too: a client that has it may rely on the record.
        self._held.append(message)
        self._is_complete |= message["type"] == BODY and not message.get("more_body")
        if self._is_complete and self.has_background:
            await self._answer()
        elif not self._is_complete and (self._has_begun or not holder.response.is_whole):
            await self._flush()

    async def _flush(self) -> None:
        if self._held and not self._has_begun and self.holder and self.holder.is_open and self.holder.route.is_webhook:
            await apart(self.holder.answer_early)
        held, self._held = self._held, []
        try:
            for message in held:
                self._has_begun = True
                await self._send(message)
        except OSError:  # The client has gone. Background tasks must still run, since a retry does not start them.
            if not self._is_complete:
                raise


class _Outermost:
    """Gives each request an outlet. Those of mounted applications use that of their parent."""

    def __init__(self, app: ASGIApp) -> None:
        self.app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http" or (OUTLET in scope and not scope[OUTLET].is_over):
            await self.app(scope, receive, send)
        else:
            await Outlet(self.app, send).run(scope, receive)


def messages_of(response: Response) -> list[Message]:
    """A whole response."""
    headers = [(name.lower().encode("latin-1"), value.encode("latin-1")) for name, value in response._headers_with_length()]
    return [{"type": START, "status": response.status, "headers": headers}, {"type": BODY, "body": response.body}]


@functools.cache
def install() -> None:
    """Applies to the applications that start from now on."""
    construct = ServerErrorMiddleware.__init__
    run_task = BackgroundTask.__call__

    @functools.wraps(construct)
    def construct_around_outlet(self: ServerErrorMiddleware, *args: Any, **kwargs: Any) -> None:
        construct(self, *args, **kwargs)
        self.app = _Outermost(self.app)

    @functools.wraps(run_task)
    async def run_after_request(self: BackgroundTask) -> None:
        if outlet := _current.get():
            await outlet.before_background()
        await run_task(self)

    ServerErrorMiddleware.__init__ = construct_around_outlet  # type: ignore[method-assign]
    BackgroundTask.__call__ = run_after_request  # type: ignore[method-assign]
