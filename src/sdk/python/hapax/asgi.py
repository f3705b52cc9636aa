"""Middleware for FastAPI and Starlette. It needs the package `starlette`."""

from __future__ import annotations

import asyncio
import logging
from functools import partial
from typing import Final, Unpack

from starlette.types import ASGIApp, Message, Receive, Scope, Send

from ._aio import apart
from ._forms import BadValueError
from ._http import asgi_outlet
from ._http.asgi_call import Call, outgoing, read_body
from ._http.asgi_outlet import OUTLET, Outlet
from ._http.asgi_stack import may_commit, may_commit_late, paths_of, router_of
from ._http.exchange import EXCHANGE, Exchange, refuse_nesting
from ._http.head import Head
from ._http.route import RouteOptions
from ._http.table import PathTable, Routes

__all__ = ["IdempotencyMiddleware"]

_log = logging.getLogger("hapax")
_SHUTDOWN_TIMEOUT_S: Final = 10.0

asgi_outlet.install()


class IdempotencyMiddleware:
    """Runs each request once per key. `routes` gives paths their own options; a handler has `request.state.hapax`.

    A replay does not reach dependencies. If they authenticate, `caller` must do so too: it may raise `HTTPException`."""

    def __init__(self, app: ASGIApp, *, routes: Routes | None = None, **options: Unpack[RouteOptions]) -> None:
        self.app, self._is_checked, self._problem = app, False, ""
        try:
            self._table = PathTable(routes, options)
        except ValueError as error:
            # Starlette builds its middleware in the call for `lifespan`, and servers take an exception there for lack of support.
            if not _is_loop_running():
                raise
            self._problem = f"IdempotencyMiddleware: {error}"
        self._abandoned: set[asyncio.Task[None]] = set()  # The event loop keeps only weak references.

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == "lifespan":
            await self._lifespan(scope, receive, send)
            return
        self._check()  # A mounted application has no lifespan.
        if scope["type"] != "http":
            await self.app(scope, receive, send)
            return
        if EXCHANGE in scope:
            await apart(refuse_nesting, scope)
        scope.setdefault("state", {})["hapax"] = None
        head, (route, parameters) = Head.of_scope(scope), self._table.match(_route_path(scope))
        exchange = Exchange.of(route, head, parameters)
        outlet = scope.get(OUTLET)
        if exchange is None:
            await self.app(scope, receive, lambda message: send(outgoing(message, [])))
        elif outlet and not outlet.holder and not outlet.is_over:
            outlet.may_commit = may_commit(outlet.app, self)
            outlet.may_commit_late = may_commit_late(outlet.app, self)
            await self._protect(exchange, head, scope, receive, send)
        else:
            await Outlet(partial(self._protect, exchange, head), send).run(scope, receive)

    async def _protect(self, exchange: Exchange, head: Head, scope: Scope, receive: Receive, send: Send) -> None:
        scope[OUTLET].holder = exchange
        scope[OUTLET].inner_scope = scope
        body = await read_body(receive, head.length, exchange.route.request_bytes) if exchange.needs_body else b""
        call = Call(self.app, exchange, body, scope, receive, send)
        task = asyncio.create_task(call.run())
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError:  # As by a timeout. The handler goes on, so that a retry gets its response.
            if call.abandon():
                task.cancel()
            self._abandoned.add(task)
            task.add_done_callback(self._forget)
            raise
        task.result()

    async def _lifespan(self, scope: Scope, receive: Receive, send: Send) -> None:
        if self._problem:
            await receive()
            await send({"type": "lifespan.startup.failed", "message": self._problem})
            raise BadValueError(self._problem)

        async def send_checked(message: Message) -> None:
            if message["type"] == "lifespan.startup.complete":  # Routes may be added until now. The router reports a failure.
                self._check()
            await send(message)

        async def receive_after_handlers() -> Message:
            message = await receive()
            if message["type"] == "lifespan.shutdown" and self._abandoned:  # The server does not know of these.
                await asyncio.wait(self._abandoned, timeout=_SHUTDOWN_TIMEOUT_S)
            return message

        await self.app(scope, receive_after_handlers, send_checked)

    def _check(self) -> None:
        if self._problem:
            raise BadValueError(self._problem)
        if not self._is_checked and (router := router_of(self.app)):
            self._table.check_paths(list(paths_of(router.routes)))
        self._is_checked = True

    def _forget(self, task: asyncio.Task[None]) -> None:
        self._abandoned.discard(task)
        if not task.cancelled() and (error := task.exception()):
            _log.error("a handler failed after its request was cancelled", exc_info=error)


def _route_path(scope: Scope) -> str:
    path: str = scope["path"]
    root = scope.get("root_path", "")
    return path[len(root):] if f"{path}/".startswith(f"{root}/") else path


def _is_loop_running() -> bool:
    try:
        return asyncio.get_running_loop().is_running()
    except RuntimeError:
        return False
