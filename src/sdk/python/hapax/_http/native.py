"""Recognizes the responses that a lookup may return. It imports no framework that the application has not."""

import sys
from importlib import import_module
from typing import Any

from .response import Response

_STARLETTE, _WERKZEUG = ("starlette.responses", "Response"), ("werkzeug.wrappers", "Response")
_DJANGO, _REST = ("django.http", "HttpResponse"), ("rest_framework.response", "Response")


def is_response(value: object) -> bool:
    """Whether it is ours or a web framework's, and not an HTTP client's."""
    return isinstance(value, Response) or any(is_instance(value, *kind) for kind in (_STARLETTE, _WERKZEUG, _DJANGO))


def is_failed_call(value: object) -> bool:
    """Whether it is an HTTP client's response with a status other than 2xx."""
    if not hasattr(value, "headers") or is_response(value):
        return False
    status = getattr(value, "status_code", None) or getattr(value, "status", None)
    return isinstance(status, int) and not 200 <= status < 300


def to_response(value: Any) -> Response:
    """A dict or a list becomes JSON with status 200, which is how a node replays a plain result."""
    if isinstance(value, Response):
        return value
    if isinstance(value, (dict, list)):
        return Response.json(value)
    if is_instance(value, *_STARLETTE) and hasattr(value, "body"):
        return Response(value.status_code, value.headers.items(), bytes(value.body))
    if is_instance(value, *_WERKZEUG):
        with value:
            return Response(value.status_code, value.headers.to_wsgi_list(), b"".join(value.iter_encoded()))
    if is_instance(value, *_REST) and not hasattr(value, "accepted_renderer"):  # `reconcile` has no request to negotiate with.
        renderer = import_module("rest_framework.settings").api_settings.DEFAULT_RENDERER_CLASSES[0]()
        value.accepted_renderer, value.accepted_media_type, value.renderer_context = renderer, renderer.media_type, {}
    if is_instance(value, *_DJANGO):
        rendered = value.render() if hasattr(value, "render") else value
        return Response(rendered.status_code, rendered.items(), rendered.content)
    raise TypeError(f"the lookup must return a response that is not a stream, a dict or a list, not {type(value).__name__}")


def is_instance(value: object, module: str, name: str) -> bool:
    """`isinstance`, for a class of a module that need not be imported."""
    return isinstance(value, getattr(sys.modules.get(module), name, ()))
