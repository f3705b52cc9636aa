"""Middleware for any WSGI application. Flask and Django have their own, which run after their authentication."""

from __future__ import annotations

import io
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, Unpack

from ._http.body import read_environ
from ._http.buffer import Buffer
from ._http.exchange import EXCHANGE, Exchange, refuse_nesting
from ._http.head import Head
from ._http.native import to_response
from ._http.outside import Closing, close, follow
from ._http.raised import Raised
from ._http.response import OUTCOME_HEADER, Headers, Response
from ._http.route import RouteOptions
from ._http.table import PathTable, Routes
from ._lazy import Layer, finish

if TYPE_CHECKING:
    from _typeshed.wsgi import StartResponse, WSGIApplication, WSGIEnvironment

__all__ = ["IdempotencyMiddleware"]


class IdempotencyMiddleware:
    """Runs each request once per key. `routes` gives paths their own options; a handler has `environ["hapax.execution"]`.

    Functions among the options get the environ. With `catches_exceptions`, the application may turn a crash into a response,
    as frameworks do: every 5xx without `Hapax-Outcome` then leaves its key in doubt."""

    def __init__(self, app: WSGIApplication, *, routes: Routes | None = None, catches_exceptions: bool = True,
                 **options: Unpack[RouteOptions]) -> None:
        self.app, self._table, self._catches_exceptions = app, PathTable(routes, options), catches_exceptions

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        refuse_nesting(environ)
        environ["hapax.execution"] = None
        head = Head.of_environ(environ)
        route, parameters = self._table.match(environ.get("PATH_INFO", "").encode("latin-1").decode(errors="replace"))
        exchange = Exchange.of(route, head, parameters)

        def start(status: str, headers: Headers, exc_info: Any = None) -> Callable[[bytes], object]:
            kept = [it for it in headers if it[0].lower() != OUTCOME_HEADER]
            return start_response(status, kept + (exchange.added_headers if exchange else []), exc_info)

        if exchange is None:
            return self.app(environ, start)
        if response := _admit(exchange, environ, head):
            start(*response._wsgi_head())
            return [response.body]
        environ[EXCHANGE], environ["hapax.execution"] = exchange, exchange.execution
        if not exchange.is_open:
            return self.app(environ, start)
        hidden = {name: value for name, value in environ.items() if name != "HTTP_ACCEPT_ENCODING"}
        return _Call(exchange, start, self._catches_exceptions).run(self.app, hidden)


class _Call:
    """One call of the application."""

    def __init__(self, exchange: Exchange, start_response: StartResponse, catches_exceptions: bool) -> None:
        self._exchange, self._start_response, self._catches_exceptions = exchange, start_response, catches_exceptions
        self._head: tuple[str, Headers] = ("", [])
        self._buffer: Buffer | None = None
        self._raised: Raised | None = None
        self._has_body = self._is_replaced = False
        self._unclosed: Iterable[bytes] = ()
        #: The server's `write`, once the response has gone to it.
        self._write: Callable[[bytes], object] | None = None

    def run(self, app: WSGIApplication, environ: WSGIEnvironment) -> Iterable[bytes]:
        try:
            with self._exchange.scope.entered():
                self._unclosed = self._unless_unfinished(app, environ)
                body = self._body_of(self._unclosed)
            return Closing(self._exchange, body, self._unclosed)
        except BaseException as error:
            self._exchange.fail(error)
            close(self._unclosed)
            raise

    def _unless_unfinished(self, app: WSGIApplication, environ: WSGIEnvironment) -> Iterable[bytes]:
        body: Iterable[bytes] = ()
        try:
            body = app(environ, self._start_for_handler)
        except Exception:
            if not self._exchange.scope.unfinished or self._write or not self._exchange.is_open:
                raise
        if self._write or not (refusal := self._exchange.flow_refusal()):
            return body
        return self._replace(body, refusal)

    def _replace(self, body: Iterable[bytes], refusal: Response) -> Iterable[bytes]:
        self._unclosed, self._is_replaced = (), True
        close(body)
        self._has_body = False
        self._start_for_handler(*refusal._wsgi_head())
        return [refusal.body]

    def _body_of(self, iterable: Iterable[bytes]) -> Iterable[bytes]:
        chunks = iter(iterable)
        if isinstance(iterable, (list, tuple)):
            self._add(b"".join(chunks), is_last=True)
        while not (self._buffer and (self._buffer.is_stream or self._buffer.is_whole)):
            chunk = next(chunks, None)
            self._add(chunk or b"", is_last=chunk is None)

        buffer = self._started()
        if not self._write and not self._is_replaced and (refusal := self._exchange.flow_refusal(buffer.status, self._head[1])):
            return self._body_of(self._replace(iterable, refusal))
        if not buffer.is_whole or self._write:
            self._pass_head()
            return follow(self._exchange, buffer.fill(chunks))

        self._exchange.take(buffer, self._raised, self._catches_exceptions)
        self._unclosed = ()
        close(iterable)  # The application may commit there.
        other = self._exchange.end()
        self._start_response(*other._wsgi_head() if other else self._head)
        return iter([other.body if other else buffer.take()])

    def _start_for_handler(self, status: str, headers: Headers, exc_info: Any = None) -> Callable[[bytes], object]:
        if self._has_body or self._write:  # A server would have sent the head by now.
            raise exc_info[1].with_traceback(exc_info[2]) if exc_info else RuntimeError("the response has already started")
        if exc_info:
            self._raised = Raised(exc_info[1])
        self._head, self._buffer = (status, headers), self._exchange.buffer(int(status[:3]), headers)
        return self._write_for_handler

    def _write_for_handler(self, chunk: bytes) -> None:
        self._add(chunk)
        if self._started().is_stream:
            self._pass_head()(self._started().take())

    def _add(self, chunk: bytes, is_last: bool = False) -> None:
        self._has_body |= bool(chunk)
        if chunk or is_last:
            self._started().add(chunk, is_last)

    def _started(self) -> Buffer:
        if self._buffer is None:
            raise RuntimeError("the application did not call start_response")
        return self._buffer

    def _pass_head(self) -> Callable[[bytes], object]:
        if self._write is None:
            self._exchange.take(self._started(), self._raised, self._catches_exceptions)
            self._exchange.answer_early()
            self._write = self._start_response(*self._head)
        return self._write


def _admit(exchange: Exchange, environ: WSGIEnvironment, head: Head) -> Response | None:
    body = read_environ(environ, head.length, exchange.route.request_bytes) if exchange.needs_body else b""

    def rewind() -> None:  # Each of the application's functions may read the body.
        if body and isinstance(body, bytes):
            environ["wsgi.input"] = io.BytesIO(body)

    def finish_and_rewind(value: object) -> tuple[Any, list[Layer]]:
        finished = finish(value)
        rewind()
        return finished

    response = exchange.admit(environ, body, to_response, finish_and_rewind)
    rewind()
    return response
