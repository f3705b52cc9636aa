"""What happens inside a Django view, where no middleware sees it: handled exceptions, and the checks before its handler."""

import functools
import sys
import traceback
from collections.abc import Callable, Iterator
from typing import Any, Final
from urllib.parse import parse_qs, urlsplit

from django.conf import settings
from django.http import HttpRequest, HttpResponseBase
from django.shortcuts import resolve_url
from django.urls import NoReverseMatch

from .native import is_instance
from .raised import Raised, passes_on, places_of
from .rest_framework import is_api

_HTTP_ERRORS: Final = (("rest_framework.exceptions", "APIException"), ("ninja.errors", "HttpError"))
_REFUSALS: Final = (401, 403, 405, 429)
_REST_DISPATCH: Final = ("rest_framework.views", "dispatch")
_REST_CHECKS: Final = (("rest_framework.views", "initial"), ("rest_framework.views", "http_method_not_allowed"))
_NINJA_RUN: Final = ("ninja.operation", "run")
_NINJA_CHECKS: Final = ("ninja.operation", "_run_checks")
_DJANGO_CHECKS: Final = ("django.contrib.auth.decorators", "django.contrib.auth.mixins")
_BELOW_VIEWS: Final = ("asgiref", "asyncio", "concurrent", "contextlib", "django")


def watch_exceptions(request: HttpRequest) -> None:
    """Makes REST framework and Ninja report the exceptions that they handle. They have no hook for that."""
    if is_api(request):
        _watch(request.resolver_match.func.cls, "handle_exception", lambda view, exc: (view.request, exc))
    if ninja := sys.modules.get("ninja.main"):
        _watch(ninja.NinjaAPI, "on_exception", lambda api, request, exc: (request, exc))


def why_not_run(request: HttpRequest, response: HttpResponseBase, raised: Raised | None) -> str | None:
    """Which of the framework's own checks has made the response, if any."""
    if raised and response.status_code in _REFUSALS and not passes_on(raised.error, response.status_code):
        modules = [module for module, _ in places_of(raised.error)]
        is_djangos = modules and modules[-1] in _DJANGO_CHECKS and all(it.partition(".")[0] in _BELOW_VIEWS for it in modules)
        if is_djangos or raised.is_before_handler:
            return "the framework refused the request before its handler"
    view_class = getattr(request.resolver_match.func, "view_class", None)
    if response.status_code == 405 and view_class and not hasattr(view_class, request.method.lower()):
        return "the view has no handler for the method"
    if response.status_code == 302 and any(_leads_to(request, response, *page) for page in _login_pages(request)):
        return "the request was redirected to the login page"
    return None


def _watch(owner: type, name: str, unpack: Callable[..., tuple[Any, Exception]]) -> None:
    handle = getattr(owner, name)
    if hasattr(handle, "hapax_reports"):
        return

    @functools.wraps(handle)
    def report(*args: Any, **kwargs: Any) -> Any:
        request, error = unpack(*args, **kwargs)
        response = handle(*args, **kwargs)
        if call := getattr(request, "_hapax_call", None):
            status = getattr(error, "status_code", 0) if any(is_instance(error, *it) for it in _HTTP_ERRORS) else 0
            raised = Raised(error, status if status >= 400 else None, _is_of_checks(request, error))
            call.handled[getattr(response, "status_code", None)] = raised
        return response

    vars(report)["hapax_reports"] = True
    setattr(owner, name, report)


def _is_of_checks(request: HttpRequest, error: Exception) -> bool:
    """Whether the checks of the request's own view have raised it, and not those of a view that its handler has called."""
    callers = [(frame.f_globals.get("__name__"), frame.f_code.co_name) for frame, _ in traceback.walk_stack(sys._getframe())]
    if callers.count(_REST_DISPATCH) + callers.count(_NINJA_RUN) != 1:
        return False
    if _NINJA_RUN in callers:
        return _NINJA_CHECKS in callers and request.resolver_match.func.__module__ == _NINJA_RUN[0]
    places = places_of(error)
    return is_api(request) and places.count(_REST_DISPATCH) == 1 and any(it in _REST_CHECKS for it in places)


def _login_pages(request: HttpRequest) -> Iterator[tuple[Any, str | None]]:
    """Each login page that the view may use, with the parameter for the way back."""
    yield settings.LOGIN_URL, "next"

    view = request.resolver_match.func
    instance = view.view_class(**view.view_initkwargs) if hasattr(getattr(view, "view_class", None), "get_login_url") else None
    if instance:
        yield instance.login_url or settings.LOGIN_URL, instance.redirect_field_name

    for decorated in (view, getattr(getattr(view, "view_class", None), request.method.lower(), None)):
        while decorated is not None:
            if hasattr(decorated, "login_url"):
                yield decorated.login_url or settings.LOGIN_URL, getattr(decorated, "redirect_field_name", "next")
            decorated = getattr(decorated, "__wrapped__", None)


def _leads_to(request: HttpRequest, response: HttpResponseBase, page: Any, parameter: str | None) -> bool:
    """A view may also end at the login page, as after a registration. Only a check asks to come back to this very request."""
    try:
        login = urlsplit(resolve_url(page))
    except NoReverseMatch:
        return False
    target = urlsplit(response.get("location", ""))
    if (target.netloc, target.path) != (login.netloc, login.path) or not parameter:
        return False
    back = parse_qs(target.query).get(parameter, [""])[0]
    return bool(back == request.get_full_path() or back == request.build_absolute_uri())
