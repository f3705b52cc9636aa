"""Middleware for Django, under WSGI and ASGI. It claims in `process_view`, after the checks for CSRF and login."""

import asyncio
import contextlib
import io
import sys
from collections.abc import Callable
from typing import Any

from asgiref.sync import async_to_sync, iscoroutinefunction, markcoroutinefunction, sync_to_async
from django.conf import settings
from django.core import checks
from django.core.exceptions import ImproperlyConfigured, RequestDataTooBig
from django.core.signals import got_request_exception
from django.http import HttpRequest, HttpResponse, HttpResponseBase, UnreadablePostError
from django.urls import Resolver404, resolve
from django.utils.module_loading import import_string

from ._http import django_outside, refusals, rest_framework
from ._http.body import Body, read_environ, read_stream
from ._http.buffer import Buffer
from ._http.django_outside import to_django
from ._http.django_settings import check_settings, table_of_settings
from ._http.django_views import watch_exceptions, why_not_run
from ._http.exchange import EXCHANGE, Exchange, refuse_nesting
from ._http.head import UNSAFE_METHODS, Head
from ._http.native import to_response
from ._http.raised import Raised
from ._http.response import OUTCOME_HEADER, Response
from ._http.rest_framework import api_request
from ._http.table import as_sent
from ._lazy import Layer, finish, finish_async, needs_loop

__all__ = ["IdempotencyMiddleware", "api_request"]


class IdempotencyMiddleware:
    """Runs each request once per key, with the options in the setting `HAPAX`. List it last in `MIDDLEWARE`.

    `routes` gives URL names their own options; a view has `request.hapax`. A replay does not reach the view or its decorators.
    If they authenticate, `caller` must do so too: it may raise `PermissionDenied`. For Django REST framework, see `api_request`."""

    sync_capable = async_capable = True

    def __init__(self, get_response: Callable[[HttpRequest], Any]) -> None:
        self.get_response, self._table = get_response, table_of_settings()
        self._is_last = [import_string(name) for name in settings.MIDDLEWARE[-1:]] == [type(self)]
        self._is_async = iscoroutinefunction(get_response)
        if self._is_async:
            markcoroutinefunction(self)
        got_request_exception.connect(_on_unhandled_exception)
        if not django_outside.install(get_response) and type(self) in map(import_string, settings.MIDDLEWARE[:-1]):
            raise ImproperlyConfigured("IdempotencyMiddleware cannot see a commit around it: list it last in MIDDLEWARE")

    def __call__(self, request: HttpRequest) -> Any:
        if self._is_async:
            return self._call_async(request)
        call = self._prepare(request)
        return _without_outcome(call.run(self.get_response) if call else self.get_response(request))

    async def _call_async(self, request: HttpRequest) -> HttpResponseBase:
        if not (call := self._prepare(request)):
            return _without_outcome(await self.get_response(request))
        task = asyncio.create_task(call.run_async(self.get_response))
        try:
            return _without_outcome(await asyncio.shield(task))
        except asyncio.CancelledError:  # As by a timeout. Django ends the request's thread when this returns.
            await asyncio.wait([task])
            raise

    def process_view(self, request: HttpRequest, *_: object) -> HttpResponse | None:
        name = request.resolver_match.view_name
        if getattr(request, "_hapax_view", name) != name:
            raise ImproperlyConfigured("a later middleware has changed the view: list IdempotencyMiddleware last in MIDDLEWARE")
        return request._hapax_call.admit() if request._hapax_call else None

    def process_exception(self, request: HttpRequest, exception: Exception) -> None:
        if request._hapax_call:
            request._hapax_call.raised = Raised(exception)

    def _prepare(self, request: HttpRequest) -> _Call | None:
        """Reads the body before the check for CSRF parses it as a form, which may keep no bytes."""
        if hasattr(request, "_hapax_call"):
            raise ImproperlyConfigured("IdempotencyMiddleware is in MIDDLEWARE twice")
        scope = getattr(request, "scope", None)
        refuse_nesting(scope or request.META)
        request.hapax = request._hapax_call = call = None
        head = Head.of_scope(scope) if scope else Head.of_environ(request.META, request.path)
        if is_protected := self._table.may_protect(head):
            request._hapax_view = None
        elif head.method not in UNSAFE_METHODS:
            return None
        with contextlib.suppress(Resolver404):
            match = resolve(request.path_info, getattr(request, "urlconf", None))
            if is_protected:
                request._hapax_view = match.view_name
            parameters = as_sent(match.kwargs, match.route, request.path_info)
            if exchange := Exchange.of(self._table.get(match.view_name), head, parameters):
                body = _read(request, head.length, exchange.route.request_bytes) if exchange.needs_body else b""
                request._hapax_call = call = _Call(exchange, request, body, may_hide_exceptions=not self._is_last)
                (scope or request.META)[EXCHANGE] = exchange
        return call


class _Call:
    """One protected request. Django calls `admit` from within `get_response`, in a thread that may block."""

    def __init__(self, exchange: Exchange, request: HttpRequest, body: Body, may_hide_exceptions: bool) -> None:
        self.exchange, self._request, self._body = exchange, request, body
        self._may_hide_exceptions = may_hide_exceptions
        self.raised: Raised | None = None
        #: What REST framework or Ninja has handled, by the status that it got. A view may call another, and survive its error.
        self.handled: dict[int, Raised] = {}
        self._accepted: str | None = None

    def admit(self) -> HttpResponse | None:
        request = self._request
        try:
            if response := self.exchange.admit(request, self._body, self._to_response, _finish):
                return to_django(response)
        except Exception as error:
            if not rest_framework.is_api(request):
                raise
            return rest_framework.respond_to(request, error)
        request.hapax, request._stream = self.exchange.execution, io.BytesIO(request.body)  # `recover` may have read it.
        if self.exchange.is_open:
            watch_exceptions(request)
            self._accepted = request.META.pop("HTTP_ACCEPT_ENCODING", None)
            vars(request).pop("headers", None)
        return None

    def run(self, get_response: Callable[[HttpRequest], Any]) -> HttpResponseBase:
        if isinstance(self._body, Response):
            return self._refuse_body(self._body)
        try:
            with self.exchange.scope.entered():
                response = self._unless_overruled(get_response(self._request))
            return self._take(response, buffer) if (buffer := self._begin(response)) else response
        except BaseException as error:
            self.exchange.fail(error)
            raise

    async def run_async(self, get_response: Callable[[HttpRequest], Any]) -> HttpResponseBase:
        if isinstance(self._body, Response):
            return await sync_to_async(self._refuse_body)(self._body)
        try:
            with self.exchange.scope.entered():
                response = await get_response(self._request)
            if self.exchange.may_refuse_for_flow:
                response = await sync_to_async(self._unless_overruled)(response)
            if not (buffer := self._begin(response)):
                return response
            if is_filled := response.streaming and response.is_async:
                response.streaming_content = await buffer.fill_async(response.streaming_content)
            return await sync_to_async(self._take)(response, buffer, is_filled)
        except (Exception, asyncio.CancelledError) as error:
            await sync_to_async(self.exchange.fail)(error)
            raise

    def _unless_overruled(self, response: HttpResponseBase) -> HttpResponseBase:
        if not (refusal := self.exchange.flow_refusal(response.status_code, response.items())):
            return response
        made = to_django(refusal)
        made._resource_closers = response._resource_closers  # `close` would announce the end of the request.
        return made

    def _to_response(self, value: Any) -> Response:
        is_for_api = isinstance(value, HttpResponse) and rest_framework.is_api(self._request)
        return to_response(rest_framework.finalize(self._request, value) if is_for_api else value)

    def _begin(self, response: HttpResponseBase) -> Buffer | None:
        if self._accepted is not None:  # For GZipMiddleware.
            self._request.META["HTTP_ACCEPT_ENCODING"] = self._accepted
            vars(self._request).pop("headers", None)
        for name, value in self.exchange.added_headers:
            response[name] = value
        return self.exchange.buffer(response.status_code, response.items()) if self.exchange.is_open else None

    def _take(self, response: HttpResponseBase, buffer: Buffer, is_filled: bool = False) -> HttpResponseBase:
        if not response.streaming:
            buffer.add(response.content, is_last=True)
        elif not is_filled:
            response.streaming_content = buffer.fill(iter(response))

        unseen = Raised(None) if getattr(response, "exception", False) else None  # REST framework's own sign.
        raised = self.raised or self.handled.get(response.status_code, unseen)
        self.exchange.take(buffer, raised, self._may_hide_exceptions, why_not_run(self._request, response, raised))
        outside = getattr(self._request, "_hapax_outside", None)
        return response if outside and outside.adopt(self.exchange) else django_outside.finish(self.exchange, response)

    def _refuse_body(self, refusal: Response) -> HttpResponse:
        return to_django(self.exchange.admit(self._request, refusal, to_response, _finish) or refusal)


def _on_unhandled_exception(request: HttpRequest = None, **_: object) -> None:
    """Django turns an exception into a 500 before a middleware sees it, and sends this signal meanwhile."""
    if (call := getattr(request, "_hapax_call", None)) and (error := sys.exc_info()[1]) and not call.exchange.scope.unfinished:
        call.exchange.fail(error)


checks.register(check_settings)  # `manage.py check` loads no middleware, but imports this module if it is in INSTALLED_APPS.


def _read(request: HttpRequest, length: int | None, limit: int) -> Body:
    if length is None and "wsgi.input" in request.META:  # Django itself would take a chunked body for an empty one.
        return _kept(request, read_environ(request.META, None, limit))
    if length and length > min(limit, refusals.BODY_BYTES_MAX):  # `request.body` has a limit that uploads do not have.
        read = io.BytesIO(request._body).read if hasattr(request, "_body") else request.read
        return _kept(request, read_stream(read, length, limit))

    try:
        body: bytes = request.body
    except UnreadablePostError:
        return refusals.unreadable()
    except RequestDataTooBig:
        if limit > settings.DATA_UPLOAD_MAX_MEMORY_SIZE:
            raise
        return refusals.too_large(limit)
    if len(body) > limit:
        return refusals.too_large(limit)
    return refusals.unreadable() if len(body) < (length or 0) else body


def _kept(request: HttpRequest, body: Body) -> Body:
    if isinstance(body, bytes):
        request._body, request._stream = body, io.BytesIO(body)
    return body


def _finish(value: object) -> tuple[Any, list[Layer]]:
    return async_to_sync(finish_async)(value) if needs_loop(value) else finish(value)


def _without_outcome(response: HttpResponseBase) -> HttpResponseBase:
    del response[OUTCOME_HEADER]
    return response
