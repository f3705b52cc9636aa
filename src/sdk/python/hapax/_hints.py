"""Reads annotations. One that cannot be evaluated, as with a name that only a type checker imports, counts as `Any`."""

import functools
import inspect
import sys
import types
import typing
from annotationlib import Format, get_annotations
from collections import abc
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from ._lazy import Layer

_ITERABLES: Final = (abc.Iterable, abc.Iterator, abc.Generator, abc.AsyncIterable, abc.AsyncIterator, abc.AsyncGenerator)


def result_hint(function: Callable[..., Any], layers: Sequence[Layer]) -> Any:
    """The type of the function's result, once that has run to its end. The items of an iterator are then a list."""
    while isinstance(function, functools.partial):
        function = function.func
    is_object = not inspect.isroutine(function) and not hasattr(function, "__wrapped__")
    function = inspect.unwrap(type(function).__call__ if is_object else function)
    hint = _evaluated(_annotations(function).get("return", Any), getattr(function, "__globals__", {}))

    for _ in layers:
        origin, arguments = typing.get_origin(hint), typing.get_args(hint)
        if arguments and origin in _ITERABLES:
            return types.GenericAlias(list, arguments[:1])
        if arguments and (origin in (abc.Awaitable, abc.Coroutine) or getattr(origin, "__name__", "") in ("Future", "Task")):
            hint = arguments[-1]
    return hint


@functools.lru_cache(maxsize=1024)
def parameter_hints(function: Callable[..., Any]) -> dict[str, Any]:
    """The types of its parameters, by name."""
    function = inspect.unwrap(function)
    return {name: _evaluated(hint, getattr(function, "__globals__", {})) for name, hint in _annotations(function).items()}


def signature_of(function: Callable[..., Any], *, follow_wrapped: bool = True) -> inspect.Signature:
    """Its parameters, whatever their annotations name."""
    return inspect.signature(function, follow_wrapped=follow_wrapped, annotation_format=Format.FORWARDREF)


def field_hints(kind: type, arguments: tuple[Any, ...] = ()) -> dict[str, Any]:
    """The annotations of a class and its bases. `arguments` stand for its type variables."""
    bound = dict(zip(getattr(kind, "__parameters__", ()), arguments, strict=False)) if arguments else {}
    return {name: _substituted(hint, bound) for name, hint in _declared_hints(kind).items()} if bound else _declared_hints(kind)


def options_of(hint: Any) -> Iterator[Any]:
    """The members of a union, or the hint itself, without aliases."""
    if typing.get_origin(hint) is typing.Union:
        for member in typing.get_args(hint):
            yield from options_of(member)
    elif typing.get_origin(hint) is typing.Annotated:
        yield from options_of(typing.get_args(hint)[0])
    elif type(hint).__name__ in ("NewType", "TypeAliasType"):
        yield from options_of(getattr(hint, "__supertype__", None) or hint.__value__)
    else:
        yield hint


def class_of(hint: Any) -> type:
    """The class that a hint names; `object` if it names none."""
    kind = hint if type(hint) is type or hint is Any else typing.get_origin(hint) or hint
    return kind if isinstance(kind, type) and kind is not typing.cast(object, Any) else object


@functools.lru_cache(maxsize=1024)
def _declared_hints(kind: type) -> dict[str, Any]:
    return {
        name: _evaluated(hint, getattr(sys.modules.get(base.__module__), "__dict__", {}), {base.__name__: base})
        for base in reversed(kind.__mro__) for name, hint in _annotations(base).items()
    }


def _annotations(owner: Any) -> dict[str, Any]:
    try:
        return get_annotations(owner, format=Format.FORWARDREF)
    except Exception:
        return {}


def _evaluated(hint: Any, names: dict[str, Any], local_names: dict[str, Any] | None = None) -> Any:
    if hint is Any or type(hint) is type:
        return hint
    try:
        return typing.get_type_hints(types.SimpleNamespace(__annotations__={"it": hint}), names, local_names)["it"]
    except Exception:
        return Any


def _substituted(hint: Any, bound: dict[Any, Any]) -> Any:
    if isinstance(hint, typing.TypeVar):
        return bound.get(hint, Any)
    variables = getattr(hint, "__parameters__", ()) if typing.get_origin(hint) else ()
    return hint[tuple(bound.get(it, Any) for it in variables)] if variables else hint
