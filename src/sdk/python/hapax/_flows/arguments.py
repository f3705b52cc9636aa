"""The stored form of a flow's arguments, from which a worker calls it."""

import inspect
import json
import typing
from collections.abc import Callable
from typing import Any, Final

from .._forms import BadValueError, is_plain, result_json, to_json
from .._hints import parameter_hints
from .._rebuild import rebuild
from .._request import request_of
from .._tags import tag_of
from .ends import class_named

_BYTES_MAX: Final = 128 << 10

#: A function of the flow's arguments that returns less, and one that makes the arguments of that again, as a dict by name.
Resume = tuple[Callable[..., Any], Callable[[Any], Any]]


class Arguments:
    """Stores and restores the arguments of one function. `signature` has no `run`."""

    def __init__(self, function: Callable[..., Any], signature: inspect.Signature, resume: Resume | None) -> None:
        if resume is not None and not (isinstance(resume, tuple) and len(resume) == 2 and all(map(callable, resume))):
            raise BadValueError("resume is two functions: from the arguments to an id, and from that to a dict of the arguments")
        self._function, self._signature, self._resume = function, signature, resume

    def store(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> dict[str, Any]:
        """Raises BadValueError unless a worker would get the same request back."""
        values = {"resume": self._resume[0](*args, **kwargs)} if self._resume else self._signature.bind(*args, **kwargs).arguments
        stored: dict[str, Any] = {"values": {}, "python": {}}
        for name, value in values.items():
            try:
                if is_plain(value, set()):
                    stored["values"][name], stored["python"][name] = json.loads(to_json(value)), None
                    continue
                stored["values"][name], stored["python"][name] = json.loads(result_json(value)), tag_of(value)
                if repr(request_of(self._value(stored, name))) != repr(request_of(value)):
                    raise ValueError("it would come back as another value; annotate it with its class")
            except Exception as error:
                raise BadValueError(f"argument `{name}` cannot be stored for a worker: {error}. Or give `resume`") from None

        if len(result_json(stored)) > _BYTES_MAX:
            raise BadValueError(f"the arguments have over {_BYTES_MAX >> 10} KiB: give `resume`, which stores less")
        return stored

    def restore(self, stored: dict[str, Any], finish: Callable[[Any], Any]) -> tuple[tuple[Any, ...], dict[str, Any]]:
        """Raises an exception if they do not fit the function any more."""
        values = {name: self._value(stored, name) for name in stored["values"]}
        if self._resume:
            values = finish(self._resume[1](values["resume"]))[0]
        if unknown := values.keys() - self._signature.parameters.keys():
            raise TypeError(f"the function has no parameter {min(unknown)}")

        bound = inspect.BoundArguments(self._signature, typing.cast(Any, values))
        self._signature.bind(*bound.args, **bound.kwargs)
        return bound.args, bound.kwargs

    def _value(self, stored: dict[str, Any], name: str) -> Any:
        tag, parameter = stored.get("python", {}).get(name), self._signature.parameters.get(name)
        is_one = parameter is not None and parameter.kind not in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD)
        is_plain = not tag and "python" in stored  # Other languages store no tags.
        hint = parameter_hints(self._function).get(name, Any) if is_one and not is_plain else Any
        return rebuild(stored["values"][name], tag, class_named(tag, self._function) if hint is Any else hint)
