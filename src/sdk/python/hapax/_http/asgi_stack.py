"""What lies around the ASGI middleware, and between it and the handlers of Starlette or FastAPI."""

import inspect
import sys
from collections.abc import Iterable, Iterator
from typing import Any, Final

from starlette.middleware.base import BaseHTTPMiddleware
from starlette.middleware.exceptions import ExceptionMiddleware
from starlette.routing import Route, Router
from starlette.types import ASGIApp, Scope

from .raised import passes_on, places_of

_ANY_PATH: Final = "/{path:path}"
_ROUTERS: Final = ("starlette.routing", "fastapi.routing")
_DEPENDENCIES: Final = ("fastapi.dependencies.utils", "solve_dependencies")
_REFUSALS: Final = (401, 403, 429)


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


def why_not_run(scope: Scope, status: int, error: BaseException | None) -> str | None:
    """Which of the framework's steps before the handler has made the response, if any."""
    places = places_of(error)
    if status in (404, 405) and places and places[-1][0] in _ROUTERS and _has_only_routed(places):
        return "no route has matched"
    if status == 404 and error is None and _is_unrouted(scope):
        return "no route has matched"
    if status in _REFUSALS and _DEPENDENCIES in places and not passes_on(error, status):
        return "a dependency refused the request before its handler"
    return None


def _has_only_routed(places: list[tuple[str, str]]) -> bool:
    return all(module.partition(".")[0] in ("starlette", "fastapi") for module, _ in places)


def _is_unrouted(scope: Scope) -> bool:
    """Another middleware may hide the router's exception."""
    router = scope.get("router")
    return isinstance(router, Router) and "endpoint" not in scope and "route" not in scope and router.default == router.not_found


def may_commit(outer: Any, middleware: ASGIApp) -> bool:
    """Whether the application's own code may run between `outer` and the middleware."""
    while outer is not middleware:
        if isinstance(outer, (BaseHTTPMiddleware, Router)) or not type(outer).__module__.startswith(("starlette.", "fastapi.")):
            return True
        outer = getattr(outer, "app", None)
    return False


def may_commit_late(outer: Any, middleware: ASGIApp) -> bool:
    """Whether such code may run after the background tasks. That of `@app.middleware` ends before the response."""
    while outer is not middleware:
        if isinstance(outer, Router) or not type(outer).__module__.startswith(("starlette.", "fastapi.")):
            return True
        outer = getattr(outer, "app", None)
    return False


def has_open_dependencies(scope: Scope) -> bool:
    """Whether a dependency has yielded, and goes on after the background tasks."""
    return bool(getattr(scope.get("fastapi_inner_astack"), "_exit_callbacks", None))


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
