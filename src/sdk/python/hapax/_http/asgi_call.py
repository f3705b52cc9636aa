"""One protected ASGI request, where the middleware stands. Its outlet ends the claim."""

import asyncio
import contextvars
import sys
from collections.abc import Iterable
from functools import partial
from typing import Final

from starlette.exceptions import HTTPException
from starlette.middleware.exceptions import ExceptionMiddleware
from starlette.requests import Request
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from .._aio import apart
from .._lazy import finish_on
from .._run import spawn
from .asgi_outlet import BODY, OUTLET, START, Outlet, messages_of
from .asgi_stack import may_hide_exceptions, why_not_run
from .body import Body, Collector
from .buffer import Buffer
from .exchange import EXCHANGE, Exchange
from .native import to_response
from .raised import Raised
from .response import OUTCOME_HEADER, Headers, Response

_BODILESS_EXTENSIONS: Final = ("http.response.pathsend", "http.response.zerocopysend")


class Call:
    """Until its response is taken, the handler sees no disconnect and outer middleware no byte."""

    def __init__(self, app: ASGIApp, exchange: Exchange, body: Body, scope: Scope, receive: Receive, send: Send) -> None:
        self._exchange, self._body, self._scope, self._receive, self._send = exchange, body, scope, receive, send
        self._app = app
        self._outlet: Outlet = scope[OUTLET]
        self._is_body_read = self._is_abandoned = self._has_hung_up = False
        self._start: Message = {}
        self._buffer: Buffer | None = None
        self._error: BaseException | None = None
        self._unrelated_error: BaseException | None = None
        self._passing = asyncio.Event()

    def abandon(self) -> bool:
        """The caller was cancelled. Returns whether the handler is to be cancelled too, which it is once it has responded."""
        self._is_abandoned = True
        if self._exchange.response:
            self._exchange.response.is_broken = True
            return True
        self._outlet.is_detached = True
        return self._passing.is_set()

    async def run(self) -> None:
        exchange, scope = self._exchange, self._scope
        self._unrelated_error = sys.exc_info()[1]
        try:
            response = await self._admit()
        except Exception as error:
            await self._respond_to(error)
            return
        if response:
            for message in messages_of(response):
                await self._forward(message)
            return

        scope[EXCHANGE], scope["state"]["hapax"] = exchange, exchange.execution
        if exchange.is_open:
            scope["headers"] = [it for it in scope["headers"] if it[0].lower() != b"accept-encoding"]
            extensions = scope.get("extensions") or {}
            scope["extensions"] = {name: it for name, it in extensions.items() if name not in _BODILESS_EXTENSIONS}
        else:
            self._passing.set()

        try:
            with exchange.scope.entered():
                await self._call_handler()
            if exchange.is_open and not (exchange.response and (exchange.response.is_whole or self._has_hung_up)):
                raise RuntimeError("the application returned before its response was complete")
        except (Exception, asyncio.CancelledError) as error:
            # An outer middleware may still be sending the response when a background task fails.
            if exchange.is_open and (self._outlet.awaits_background or not self._outlet.has_background):
                await apart(exchange.fail, error)
            raise
        if self._outlet.is_detached:
            await self._outlet.finish()

    async def _call_handler(self) -> None:
        """The refusal for a flow takes the place of the handler's response or exception."""
        is_replaced = False

        async def replace(start: Message) -> bool:
            nonlocal is_replaced
            if self._exchange.may_refuse_for_flow and not is_replaced and self._buffer is None:
                refusal = await apart(self._exchange.flow_refusal, start.get("status"), _decoded(start.get("headers", ())))
                is_replaced = refusal is not None
                for message in messages_of(refusal) if refusal else ():
                    await self._send_for_handler(message)
            return is_replaced

        async def send(message: Message) -> None:
            if message["type"] == START:  # Its headers may be an iterator.
                message = {**message, "headers": list(message.get("headers", ()))}
            if not await replace(message):
                await self._send_for_handler(message)

        try:
            await self._app(self._scope, self._receive_for_handler, send)
        except Exception:
            if not await replace({}):
                raise

    async def _admit(self) -> Response | None:
        request, finish = Request(self._scope, self._whole_body), partial(finish_on, asyncio.get_running_loop())
        context = contextvars.copy_context()
        admitting = spawn(lambda: context.run(self._exchange.admit, request, self._body, to_response, finish))
        try:
            return await asyncio.wrap_future(admitting)
        except asyncio.CancelledError:
            admitting.add_done_callback(lambda _: self._exchange.release("the server has stopped", nothing_happened=True))
            raise

    async def _whole_body(self) -> Message:
        return {"type": "http.request", "body": self._body, "more_body": False}

    async def _receive_for_handler(self) -> Message:
        if not self._is_body_read:
            self._is_body_read = True
            return await self._whole_body()
        await self._passing.wait()

        # The server would not report the end of a response that the outlet still holds.
        is_over = self._is_abandoned or (self._buffer is not None and self._buffer.is_whole)
        message = {"type": "http.disconnect"} if is_over else await self._receive()
        self._has_hung_up |= message["type"] == "http.disconnect"
        return message

    async def _send_for_handler(self, message: Message) -> None:
        buffer = self._buffer
        if message["type"] not in (START, BODY) or (self._passing.is_set() and buffer is None):
            await self._pass(message)
            return

        if buffer is None:
            # Starlette sends the response of an exception handler from within its `except` block.
            self._error = error if (error := sys.exc_info()[1]) is not self._unrelated_error else None
            self._start = {**message, "headers": list(message.get("headers", ()))}
            buffer = self._buffer = self._exchange.buffer(message["status"], _decoded(self._start["headers"]))
        elif message["type"] == START or buffer.is_whole:
            raise RuntimeError("the response has already started" if message["type"] == START else "the response has ended")
        else:
            buffer.add(message.get("body", b""), is_last=not message.get("more_body"))

        if self._passing.is_set():
            await self._pass({"type": BODY, "body": buffer.take(), "more_body": not buffer.is_whole})
        elif buffer.is_whole or buffer.is_stream:
            await self._take(buffer)

    async def _take(self, buffer: Buffer) -> None:
        error, self._error = self._error, None
        raised = None if error is None else Raised(error, error.status_code if isinstance(error, HTTPException) else None)
        not_run = why_not_run(self._scope, buffer.status, error)
        has_inner_middleware = may_hide_exceptions(self._app, self._scope)
        self._outlet.may_commit_late |= has_inner_middleware
        self._exchange.take(buffer, raised, has_inner_middleware, not_run)

        try:
            await self._forward(self._start)
            await self._forward({"type": BODY, "body": buffer.take(), "more_body": not buffer.is_whole})
        except OSError:  # The client has gone. Background tasks must still run, since a retry does not start them.
            self._is_abandoned = True
        self._passing.set()

    async def _pass(self, message: Message) -> None:
        if self._is_abandoned and message.get("more_body"):
            raise BrokenPipeError("nobody reads this response")
        await self._forward(message)

    async def _forward(self, message: Message) -> None:
        if not self._is_abandoned:
            await self._send(outgoing(message, self._exchange.added_headers))

    async def _respond_to(self, error: Exception) -> None:
        """Gives an exception of `caller` to the application's handlers, which a middleware is outside of; or raises it."""

        async def fail(*_: object) -> None:
            raise error

        handlers = getattr(self._scope.get("app"), "exception_handlers", {})
        specific = {kind: handler for kind, handler in handlers.items() if kind not in (500, Exception)}
        await ExceptionMiddleware(fail, specific)(self._scope, self._receive_for_handler, self._forward)


async def read_body(receive: Receive, length: int | None, limit: int) -> Body:
    collector = Collector(length, limit)
    while collector.wants_more and (message := await receive())["type"] == "http.request":
        collector.add(message.get("body", b""))
        if not message.get("more_body"):
            return collector.body()
    return collector.body(is_broken=True)


def outgoing(message: Message, added: Headers) -> Message:
    """The message without `Hapax-Outcome`, and with these headers."""
    if message["type"] != START:
        return message
    kept = [it for it in message.get("headers", ()) if it[0].lower() != OUTCOME_HEADER.encode()]
    return {**message, "headers": kept + [(name.encode("latin-1"), value.encode("latin-1")) for name, value in added]}


def _decoded(headers: Iterable[tuple[bytes, bytes]]) -> Headers:
    return [(name.decode("latin-1"), value.decode("latin-1")) for name, value in headers]
