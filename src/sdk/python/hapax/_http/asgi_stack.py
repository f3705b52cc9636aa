"""What lies around the ASGI middleware, and between it and the handlers of Starlette or FastAPI."""

import inspect
import sys
import traceback
from collections.abc import Iterable, Iterator
from typing import Any, Final

from starlette.middleware.base import BaseHTTPMiddleware
from starlette.middleware.exceptions import ExceptionMiddleware
from starlette.routing import Route, Router
from starlette.types import ASGIApp, Scope

from .head import SAFE_METHODS

_ANY_PATH: Final = "/{path:path}"


def router_of(app: Any) -> Router | None:
    """The router behind any middleware, if it can be found."""
    while app is not None and not isinstance(app, Router):
        app = getattr(app, "router", None) or getattr(app, "app", None)
    return app if isinstance(app, Router) else None


def paths_of(routes: Iterable[Any]) -> Iterator[str]:
    """The patterns of all routes. A mounted application of another kind may serve any path."""
    for route in _flattened(routes):
        path = getattr(route, "path", None) or ""
        if getattr(route, "endpoint", None):
            yield path
        else:
            inner = getattr(route, "routes", None)
            yield from (path + rest for rest in (paths_of(inner) if inner else [_ANY_PATH]))


def paths_with_late_commits(routes: Iterable[Any]) -> Iterator[str]:
    """The FastAPI routes with background tasks, and with a dependency whose `yield` returns only after those."""
    for route in _flattened(routes):
        if dependant := getattr(route, "dependant", None):
            parts = list(_dependants(dependant))
            is_unsafe = set(getattr(route, "methods", None) or ()) - SAFE_METHODS
            if is_unsafe and any(it.background_tasks_param_name for it in parts) and any(map(_ends_late, parts[1:])):
                yield route.path
        elif inner := getattr(route, "routes", None):
            yield from (getattr(route, "path", "") + rest for rest in paths_with_late_commits(inner))


def is_unrouted(scope: Scope, error: BaseException | None) -> bool:
    """Whether a 404 is the router's own. Another middleware may hide its exception."""
    if error is not None:
        return [frame.f_code for frame, _ in traceback.walk_tb(error.__traceback__)][-1:] == [Router.not_found.__code__]
    router = scope.get("router")
    return isinstance(router, Router) and "endpoint" not in scope and "route" not in scope and router.default == router.not_found


def may_commit(outer: Any, middleware: ASGIApp) -> bool:
    """Whether the application's own code may run between `outer` and the middleware."""
    while outer is not middleware:
        if isinstance(outer, (BaseHTTPMiddleware, Router)) or not type(outer).__module__.startswith(("starlette.", "fastapi.")):
            return True
        outer = getattr(outer, "app", None)
    return False


def is_innermost(app: ASGIApp) -> bool:
    """Whether the middleware around `app` is the last of its application."""
    return isinstance(app, ExceptionMiddleware)


def may_hide_exceptions(app: ASGIApp, scope: Scope) -> bool:
    """Whether a routed request may have passed another middleware: that of the application, a mount, a host or a route."""
    route = scope.get("route")
    is_plain = isinstance(route, Route) and inspect.isfunction(route.app) and "app_root_path" not in scope
    return not (is_innermost(app) and is_plain and router_of(app) is router_of(scope.get("app")))


def _flattened(routes: Iterable[Any]) -> Iterable[Any]:
    flatten = getattr(sys.modules.get("fastapi.routing"), "iter_route_contexts", iter)  # Newer versions nest included routers.
    return flatten(routes)


def _dependants(dependant: Any) -> Iterator[Any]:
    yield dependant
    for inner in dependant.dependencies:
        yield from _dependants(inner)


def _ends_late(dependant: Any) -> bool:
    functions = (dependant.call, inspect.unwrap(dependant.call), type(dependant.call).__call__)
    has_yield = any(inspect.isgeneratorfunction(it) or inspect.isasyncgenfunction(it) for it in functions)
    return has_yield and getattr(dependant, "scope", None) != "function"
