"""The Flask extension. It claims after all `before_request` functions, and takes the response before all `after_request` functions.

The claim ends after those and the teardown functions, either of which may commit."""

from __future__ import annotations

import io
from collections.abc import Callable, Iterable
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Final, Unpack

from flask import Flask, current_app, g, got_request_exception, request
from flask.typing import ResponseReturnValue
from werkzeug import wrappers
from werkzeug.exceptions import HTTPException

from ._http.body import Body, read_environ, read_stream
from ._http.exchange import EXCHANGE, Exchange, refuse_nesting
from ._http.head import Head
from ._http.native import to_response
from ._http.outside import Closing, Outside, close, follow
from ._http.raised import Raised
from ._http.response import OUTCOME_HEADER, Response
from ._http.route import RouteOptions
from ._http.table import Routes, Table, as_sent

if TYPE_CHECKING:
    from _typeshed.wsgi import StartResponse, WSGIApplication, WSGIEnvironment

__all__ = ["Idempotency"]

_PREPARED: Final = "hapax.prepared"
_OUTSIDE: Final = "hapax.outside"
_WORKS_ON_CLOSE: Final = "hapax.works_on_close"
_Dispatch = Callable[..., ResponseReturnValue]


class Idempotency:
    """Runs each request once per key. `routes` gives endpoints their own options; a view has `g.hapax`.

    A replay does not reach a view's decorators. If they authenticate, `caller` must do so too: it may call `abort`."""

    def __init__(self, app: Flask | None = None, *, routes: Routes | None = None, **options: Unpack[RouteOptions]) -> None:
        self._table, self._is_checked = Table(routes, options), False
        if app is not None:
            self.init_app(app)

    def init_app(self, app: Flask) -> None:
        """Protects an application, as from its factory."""
        if "hapax" in app.extensions:
            raise RuntimeError("this application already has Idempotency: give an endpoint its own options in `routes`")
        app.extensions["hapax"] = self
        app.before_request_funcs.setdefault(None, []).insert(0, self._prepare)
        app.after_request_funcs.setdefault(None, []).insert(0, _without_outcome)
        # Flask has no hook between the last `before_request` of a blueprint and the view.
        app.dispatch_request = partial(_dispatch, app.dispatch_request)  # type: ignore[method-assign]
        app.wsgi_app = partial(_serve, app.wsgi_app)  # type: ignore[method-assign]
        got_request_exception.connect(_on_unhandled_exception, app)

    def _prepare(self) -> wrappers.Response | None:
        """Reads the body before another function parses it as a form, which keeps no bytes."""
        refuse_nesting(request.environ)
        if not self._is_checked:  # Endpoints may be added until the first request.
            self._table.check_names(current_app.view_functions, "an endpoint of this application")
            self._is_checked = True
        g.hapax = None
        head = Head.of_environ(request.environ)
        route = self._table.get(request.endpoint) if request.endpoint else None
        parameters = as_sent(request.view_args or {}, str(request.url_rule), request.path)
        if exchange := Exchange.of(route, head, parameters):
            body = _read(head.length, exchange.route.request_bytes) if exchange.needs_body else b""
            if isinstance(body, Response):
                return _to_flask(exchange.admit(request, body, _to_response) or body)
            request.environ[_PREPARED] = exchange, body
        return None


def _read(length: int | None, limit: int) -> Body:
    if "stream" in vars(request):  # An earlier hook has opened it.
        if len(request.get_data()) != length:
            raise RuntimeError("the body was read before Idempotency could: call request.get_data() there first")
        return read_stream(io.BytesIO(request.get_data()).read, length, limit)
    return read_environ(request.environ, length, limit)


def _dispatch(dispatch: _Dispatch, *args: Any) -> ResponseReturnValue:
    environ = request.environ
    if _PREPARED not in environ:
        return dispatch(*args)
    exchange, body = environ.pop(_PREPARED)
    _keep_readable(body)
    if response := exchange.admit(request, body, _to_response):
        return _to_flask(response)
    _keep_readable(body)
    environ[EXCHANGE], g.hapax = exchange, exchange.execution
    accepted = environ.pop("HTTP_ACCEPT_ENCODING", None) if exchange.is_open else None
    vars(request).pop("accept_encodings", None)
    try:
        with exchange.scope.entered():
            return _run(exchange, partial(dispatch, *args))
    except BaseException as error:
        exchange.fail(error)
        raise
    finally:
        if accepted is not None:  # For compression in `after_request`.
            environ["HTTP_ACCEPT_ENCODING"] = accepted
            vars(request).pop("accept_encodings", None)


def _keep_readable(body: bytes) -> None:
    """Lets the next function read the raw body, whatever the last one did with it."""
    if body and request.stream:  # Opening it enforces `MAX_CONTENT_LENGTH`.
        request.stream = io.BytesIO(body)
        vars(request).setdefault("_cached_data", body)


def _run(exchange: Exchange, view: _Dispatch) -> wrappers.Response:
    raised = None
    try:
        value: Any = view()
    except Exception as error:
        if not exchange.scope.unfinished or not exchange.is_open:
            raised, value = _raised(error), current_app.handle_user_exception(error)  # Raises it again if it has no handler.
    response = _to_flask(refusal) if (refusal := exchange.flow_refusal()) else current_app.make_response(value)
    if not refusal and (refusal := exchange.flow_refusal(response.status_code, response.headers)):
        response.close()
        response = _to_flask(refusal)
    response.headers.extend(exchange.added_headers)
    if not exchange.is_open:
        return response
    # Werkzeug does not publish what `call_on_close` has collected.
    request.environ[_WORKS_ON_CLOSE] = bool(getattr(response, "_on_close", None))
    buffer = exchange.buffer(response.status_code, response.headers.to_wsgi_list())
    try:
        if response.is_sequence:
            buffer.add(response.get_data(), is_last=True)
        else:
            original = response.response
            response.response, response.direct_passthrough = buffer.fill(response.iter_encoded()), False
            response.call_on_close(partial(close, original))
    except BaseException:
        response.close()
        raise

    exchange.take(buffer, raised)
    if (outside := request.environ.get(_OUTSIDE)) and outside.adopt(exchange):
        return response
    if not buffer.is_whole:
        response.response = follow(exchange, response.iter_encoded())
        response.call_on_close(exchange.end)
    elif replacement := exchange.end():
        response.close()
        return _to_flask(replacement)
    return response


def _serve(app: WSGIApplication, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
    """Calls the whole application, and then ends the claim. The server gets the head only after that."""
    outside = environ[_OUTSIDE] = Outside()
    head: list[Any] = []
    pass_head = cache(lambda: start_response(*head))

    def start(*args: Any, **kwargs: Any) -> Callable[[bytes], object]:
        if outside.is_over or not outside.holder:
            return start_response(*args, **kwargs)
        head[:] = *args, *kwargs.values()
        return lambda data: pass_head()(data)

    try:
        body = app(environ, start)
    except BaseException as error:
        if outside.holder:
            outside.holder.fail(error)
        raise
    finally:
        outside.is_over = True
    if not (holder := outside.holder) or not holder.response:
        return body

    status = int(head[0][:3]) if head else holder.response.status
    if not holder.has_failed(status) and not holder.response.is_whole:
        body = Closing(holder, follow(holder, body), body)
    elif not holder.has_failed(status) and environ.get(_WORKS_ON_CLOSE) and status < 300:
        holder.answer_early()
        body = Closing(holder, body, body)
    elif replacement := holder.end(status):
        close(body)
        head[:] = replacement._wsgi_head()
        body = [replacement.body]
    if head:
        pass_head()
    return body


def _on_unhandled_exception(_app: Flask, exception: BaseException, **_: object) -> None:
    """The handler for 500 may give it any status."""
    if (outside := request.environ.get(_OUTSIDE)) and outside.holder:
        outside.holder.fail(exception)


def _raised(error: Exception) -> Raised:
    if not isinstance(error, HTTPException):
        return Raised(error)
    return Raised(error, error.code if error.response is None else error.response.status_code)


def _without_outcome(response: wrappers.Response) -> wrappers.Response:
    response.headers.remove(OUTCOME_HEADER)
    return response


def _to_flask(response: Response) -> wrappers.Response:
    made = current_app.response_class(response.body, response.status)
    made.headers.remove("content-type")
    made.headers.extend(response.headers)
    return made


def _to_response(value: Any) -> Response:
    return to_response(current_app.make_response(value) if current_app else value)  # The claim ends outside of its context.
