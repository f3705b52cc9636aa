"""The request of a decorated function: all its arguments by name, or what the option `request` makes of them."""

import inspect
from collections.abc import Callable
from typing import Any, Final

from ._forms import BadValueError
from ._http.native import is_instance
from ._request import Request, request_of

_RECEIVERS: Final = ("self", "cls")
_CONSTANT: Final = "if there is nothing to compare, let `request` return a constant"


def all_arguments(signature: inspect.Signature, args: tuple[Any, ...], kwargs: dict[str, Any], fields: object) -> Request:
    """Also the defaults, but not `self`, `cls` or Celery's task. `signature` has no `run`. Raises TypeError."""
    given = signature.bind(*args, **kwargs).arguments
    request = {}
    for position, (name, parameter) in enumerate(signature.parameters.items()):
        value = given.get(name, parameter.default)
        if value is parameter.empty or (position == 0 and (name in _RECEIVERS or is_instance(value, "celery.app.task", "Task"))):
            continue
        if name in given or not _fault(value):  # A default without a form is the same object for every call.
            request[name] = value

    if not request:
        raise BadValueError(f"the function has no argument that tells one request from another: {_CONSTANT}")
    try:
        return request_of(request, fields)
    except BadValueError:
        for name, value in request.items():
            if error := _fault(value):
                raise BadValueError(f"argument `{name}`: {error}. Give `request`, a function that returns all the others") from None
        raise


def _fault(value: object) -> BadValueError | None:
    try:
        request_of(value)
    except BadValueError as error:
        return error
    return None


def chosen_request(choose: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
    """Raises BadValueError for what a misspelt name gives, which would make all requests the same."""
    request = choose(*args, **kwargs)
    if _is_missing(request):
        raise BadValueError(f"`request` returned nothing but None: check its names, or leave it out; {_CONSTANT}")
    return request


def _is_missing(value: Any) -> bool:
    if type(value) in (dict, frozendict, list, tuple):
        return bool(value) and all(map(_is_missing, value.values() if isinstance(value, (dict, frozendict)) else value))
    return value is None
