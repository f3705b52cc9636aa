"""Refuses `idempotent` above a framework's decorator. The framework has taken the bare function then, and would call that."""

from collections.abc import Iterable, Iterator
from typing import Any, Final

_ROUTERS: Final = ("flask", "fastapi", "starlette")


def refuse_registered(function: object, variables: Iterable[object]) -> None:
    """Raises TypeError if it is a Celery task, or the view of an application, a blueprint or a router among `variables`."""
    if "celery" in _packages(function):
        raise TypeError("the decorator goes below @app.task: above it, workers would run the task unprotected")
    for router in variables:
        if not _packages(router).isdisjoint(_ROUTERS) and any(view is function for view in _views(router)):
            raise TypeError("the decorator goes below that of the route: above it, requests would run unprotected")


def _packages(value: object) -> set[str]:
    return {str(kind.__module__).partition(".")[0] for kind in type(value).__mro__}


def _views(router: Any) -> Iterator[object]:
    members = getattr(router, "__dict__", {})
    yield from members.get("view_functions", {}).values()
    for deferred in members.get("deferred_functions", ()):  # A blueprint keeps its routes in closures.
        yield from (cell.cell_contents for cell in getattr(deferred, "__closure__", None) or ())
    for route in getattr(members.get("router"), "routes", None) or members.get("routes", ()):
        yield getattr(route, "endpoint", None)
