"""The setting `HAPAX`."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from django.conf import settings
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.urls import URLResolver, get_resolver
from django.utils.module_loading import import_string

from .._forms import BadValueError
from .table import Table

_MIDDLEWARE: Final = "hapax.django.IdempotencyMiddleware"
_IMPORTABLE: Final = ("caller", "client", "first_sent", "key_from", "label", "recover", "refusal", "retryable", "value", "verify")


def check_settings(**_: object) -> list[checks.Error]:
    """A system check."""
    try:
        if hasattr(settings, "HAPAX") or _MIDDLEWARE in settings.MIDDLEWARE:
            table_of_settings()
            ours = import_string(_MIDDLEWARE)
            if not any(ours in getattr(import_string(name), "__mro__", ()) for name in settings.MIDDLEWARE):
                raise ImproperlyConfigured(f"settings.HAPAX protects nothing: add {_MIDDLEWARE!r} at the end of MIDDLEWARE")
    except (ImproperlyConfigured, ImportError) as error:
        return [checks.Error(str(error), id="hapax.E001")]
    return []


def table_of_settings() -> Table:
    """Raises ImproperlyConfigured or ImportError."""
    options = _imported(getattr(settings, "HAPAX", {}))
    routes = {name: _imported(own) for name, own in options.pop("routes", {}).items()}
    try:
        table = Table(routes, options)
        names = list(_view_names(get_resolver())) if routes else []
        table.check_names({name for name, _ in names}, "the name of a URL pattern")
    except BadValueError as error:
        raise ImproperlyConfigured(f"settings.HAPAX: {error}") from None

    for name, first in names:
        if name in routes and (name, name) not in names:  # As for the operations of one path in Django Ninja.
            raise ImproperlyConfigured(f"settings.HAPAX: routes[{name!r}] never applies, because {first!r} has the same path and "
                                       "comes first. Give the options to that name")
    return table


def _imported(options: Any) -> Any:
    """Settings cannot import code that needs models, so they may give its dotted path."""
    if not isinstance(options, Mapping):
        return _loaded(options)
    imported = {name: _loaded(value) if name in _IMPORTABLE else value for name, value in options.items()}
    if isinstance(imported.get("retryable"), (list, tuple, set, frozenset)):
        imported["retryable"] = [_loaded(it) for it in imported["retryable"]]
    return imported


def _loaded(value: object) -> Any:
    return import_string(value) if isinstance(value, str) and "." in value and ":" not in value else value


def _view_names(resolver: URLResolver, prefix: str = "") -> Iterator[tuple[str, str]]:
    """The name of each pattern, and the name that requests to its path have."""
    first: dict[str, str] = {}
    for pattern in resolver.url_patterns:
        if isinstance(pattern, URLResolver):
            yield from _view_names(pattern, f"{prefix}{pattern.namespace}:" if pattern.namespace else prefix)
        elif pattern.name:
            yield prefix + pattern.name, first.setdefault(str(pattern.pattern), prefix + pattern.name)
