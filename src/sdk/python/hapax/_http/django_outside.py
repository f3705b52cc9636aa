"""Ends the claim of a Django request outside of all middleware, which may still commit or fail.

Django has no hook there, so this wraps two methods of the handler that has loaded the middleware."""

import asyncio
import contextvars
import inspect
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

from asgiref.sync import sync_to_async
from django.core.handlers.base import BaseHandler
from django.http import HttpRequest, HttpResponse, HttpResponseBase

from .head import SAFE_METHODS
from .holder import Holder
from .outside import Outside, follow, follow_async
from .response import Response


def install(get_response: Any) -> bool:
    """Gives the requests of the handler behind `get_response` their `_hapax_outside`. False if the handler is not found."""
    handler = _handler_of(get_response)
    if handler and "get_response" not in vars(handler):
        handler.get_response = partial(_respond, handler.get_response)
        handler.get_response_async = partial(_respond_async, handler.get_response_async)
    return handler is not None


def finish(holder: Holder, response: HttpResponseBase) -> HttpResponseBase:
    """Ends the claim now, or with the stream. Returns what the client gets."""
    status = response.status_code
    if response.streaming and holder.response and not holder.response.is_whole and not holder.has_failed(status):
        response.streaming_content = (follow_async if response.is_async else follow)(holder, response.streaming_content)
        response._resource_closers.append(holder.end)
    elif replacement := holder.end(status):
        made = to_django(replacement)
        made._resource_closers = response._resource_closers  # `close` would announce the end of the request.
        return made
    return response


def to_django(response: Response) -> HttpResponse:
    made = HttpResponse(response.body, status=response.status)
    del made["content-type"]
    for name, value in response._headers_with_length():
        made[name] = f"{made[name]}, {value}" if name in made else value  # Django has one line for each name.
    return made


def _handler_of(inner: Any) -> BaseHandler | None:
    """Looks through Django's adapters, and through middleware that has its `get_response` under that name."""
    while inner is not None:
        inner = inspect.unwrap(inner)
        if isinstance(handler := getattr(inner, "__self__", None), BaseHandler):
            return handler
        names = inspect.getclosurevars(inner).nonlocals if inspect.isfunction(inner) else getattr(inner, "__dict__", {})
        inner = names.get("get_response") or names.get("awaitable")
    return None


def _respond(respond: Callable[[HttpRequest], HttpResponseBase], request: HttpRequest) -> HttpResponseBase:
    outside = request._hapax_outside = Outside()
    try:
        response = respond(request)
    except BaseException as error:
        if outside.holder:
            outside.holder.fail(error)
        raise
    finally:
        outside.is_over = True
    return finish(outside.holder, response) if outside.holder else response


async def _respond_async(respond: Callable[[HttpRequest], Awaitable[Any]], request: HttpRequest) -> HttpResponseBase:
    if request.method in SAFE_METHODS:
        return await respond(request)
    outside = request._hapax_outside = Outside()

    # When a client hangs up, Django cancels all middleware. For a protected request, that waits until they have ended.
    task = asyncio.create_task(_run(respond, request, outside))
    try:
        response, context = await asyncio.shield(task)
    except asyncio.CancelledError:
        if not getattr(request, "_hapax_call", None):
            task.cancel()
        await asyncio.wait([task])
        if outside.holder:
            await sync_to_async(outside.holder.end)()  # No one reads its stream.
        raise

    for variable, value in context.items():  # A stream needs what middleware has set, such as the language.
        variable.set(value)
    return response


async def _run(respond: Callable[[HttpRequest], Awaitable[Any]], request: HttpRequest,
               outside: Outside) -> tuple[HttpResponseBase, contextvars.Context]:
    try:
        response = await respond(request)
    except (Exception, asyncio.CancelledError) as error:
        if outside.holder:
            await sync_to_async(outside.holder.fail)(error)
        raise
    finally:
        outside.is_over = True
    if outside.holder:
        response = await sync_to_async(finish)(outside.holder, response)
    return response, contextvars.copy_context()
