"""Makes a result of its JSON form: built-in types from its tags, and an application's classes from the return annotation.

Stored data never names a class to import. A result without tags, as from an operator, follows the annotation."""

import contextlib
import dataclasses
import enum
import functools
import importlib
import json
import types
import typing
import zoneinfo
from collections import abc
from collections.abc import Iterator
from decimal import Decimal
from typing import Any, Final

from ._forms import LEAVES, result_form
from ._hints import class_of, field_hints, options_of
from ._tags import AS_JSON, JSON_KEY, MAPPING_TYPES, OF_STRIPE, SCALARS, SEQUENCE_TYPES, Tag

_BUILT_IN: Final[dict[str, Any]] = {kind.__name__: kind for kind in (*SCALARS, *SEQUENCE_TYPES, *MAPPING_TYPES)}
_for_each_class: Final = functools.lru_cache(maxsize=1024)
_fields_of: Final = _for_each_class(dataclasses.fields)


def rebuild(form: Any, tag: Tag, hint: Any) -> Any:
    """Raises an exception if the form does not fit, as when it lacks a field that has no default."""
    if tag is None and (hint is Any or (type(form) is hint and hint in LEAVES)):
        return form
    if tag == AS_JSON or isinstance(form, bytes):
        return form
    if tag is None:
        return _by_hint(form, list(options_of(hint)))

    name = tag[0]
    if name == JSON_KEY:
        return json.loads(form)
    if tag == OF_STRIPE:  # Without an API key: that is no part of its form.
        version = {"api_mode": "V2"} if str(form.get("object")).startswith("v2.") else {}
        return importlib.import_module("stripe").convert_to_stripe_object(form, **version)
    if name == "class":
        found = _named(hint, tag[1])
        return rebuild(form, tag[2], hint) if found is None else _instance(form, tag[2], found)
    kind = _BUILT_IN[name]
    if kind in SCALARS:
        value = SCALARS[kind](form)
        return value.astimezone(zoneinfo.ZoneInfo(tag[1])) if tag[1:] else value

    is_mapping = kind in MAPPING_TYPES
    options = [] if hint is Any else list(options_of(hint))
    fitting = next((it for it in options if _is_container(class_of(it), is_mapping)), Any)
    if is_mapping and fitting is Any and (records := [it for it in options if _is_record(class_of(it))]):
        return _one_record(form, tag, records)
    if not is_mapping:
        return kind(_items(form, tag[1], fitting))
    members = _members(form, tag, fitting)
    return kind(**members) if kind is types.SimpleNamespace else kind(members)


def _by_hint(form: Any, options: list[Any]) -> Any:
    """Takes the first option that fits. Those that leave the form as it is come first."""
    if form is None and type(None) in options:
        return None
    records = [it for it in options if _is_record(class_of(it))]
    if isinstance(form, dict) and records and not any(isinstance(form, _plain(it)) for it in options):
        return _one_record(form, None, records)

    failure = None
    for option in sorted(options, key=lambda it: not isinstance(form, _plain(it))):
        try:
            if isinstance(form, _plain(option)) or _is_rebuilt(class_of(option)):
                return _as(form, option)
        except Exception as error:
            failure = failure or error
    if failure:
        raise failure
    return form


def _one_record(form: dict[str, Any], tag: Tag, options: list[Any]) -> Any:
    """Among several classes, only one may fit and know all members: a decline must not come back as a receipt."""
    if len(options) == 1:
        return _instance(form, tag, options[0])
    fitting = []
    for option in options:
        with contextlib.suppress(Exception):
            made = _instance(form, tag, option)
            if form.keys() <= (field_hints(type(made)) if dataclasses.is_dataclass(made) else result_form(made)).keys():
                fitting.append(made)
    if len(fitting) != 1:
        raise LookupError(f"it fits {len(fitting)} classes of the annotation")
    return fitting[0]


def _plain(option: Any) -> type:
    kind = class_of(option)
    return dict if typing.is_typeddict(kind) else () if getattr(kind, "_is_protocol", False) else kind  # type: ignore[return-value]


def _as(form: Any, option: Any) -> Any:
    kind = class_of(option)
    if _is_class(kind):
        return _instance(form, None, option)
    if kind in SCALARS:
        return SCALARS[kind](str(form) if kind is Decimal else form)
    if isinstance(form, dict) and _is_container(kind, is_mapping=True):
        return _members(form, None, option)
    if isinstance(form, list) and _is_container(kind, is_mapping=False):
        return (kind if kind in SEQUENCE_TYPES else list)(_items(form, [], option))
    return form


def _instance(form: Any, tag: Tag, hint: Any) -> Any:
    kind: Any = class_of(hint)
    if issubclass(kind, enum.Enum):
        return kind(rebuild(form, tag, Any))
    if issubclass(kind, tuple):
        hints = field_hints(kind)
        return kind(*_items(form, tag[1] if tag else [], types.GenericAlias(tuple, tuple(hints.values()))))
    if not dataclasses.is_dataclass(kind):
        return (kind.model_validate if hasattr(kind, "model_validate") else kind.parse_obj)(rebuild(form, tag, Any))

    hints = field_hints(class_of(hint), () if hint is kind else typing.get_args(hint))
    return _dataclass(kind, _rebuilt_members(form, tag[1] if tag else {}, hints, Any))


def _rebuilt_members(form: dict[str, Any], tags: dict[str, Tag], hints: dict[str, Any], other_hint: Any) -> dict[str, Any]:
    members = {**form}
    for name, item in form.items():
        hint = hints.get(name, other_hint)
        if name in tags or not (hint is Any or (type(item) is hint and hint in LEAVES)):
            members[name] = rebuild(item, tags.get(name), hint)
    return members


def _dataclass(kind: Any, members: dict[str, Any]) -> Any:
    fields = _fields_of(kind)
    for field in fields:
        if field.name not in members and field.default is field.default_factory is dataclasses.MISSING:
            raise LookupError(f"it lacks `{field.name}` of {kind.__name__}")

    try:
        made = kind(**{field.name: members[field.name] for field in fields if field.init and field.name in members})
    except TypeError:  # Its constructor takes other arguments.
        made = object.__new__(kind)
    for name, value in members.items():  # `__post_init__` must not convert a value twice.
        if not isinstance(getattr(kind, name, None), property) and (hasattr(made, "__dict__") or hasattr(kind, name)):
            object.__setattr__(made, name, value)
    return made


def _items(form: list[Any], tags: list[Tag], hint: Any) -> list[Any]:
    arguments = typing.get_args(hint)
    has_places = class_of(hint) is tuple and ... not in arguments
    hints = [*arguments, *[Any] * len(form)] if has_places else [arguments[0] if arguments else Any] * len(form)
    return list(map(rebuild, form, tags or [None] * len(form), hints, strict=False))


def _members(form: dict[str, Any], tag: Tag, hint: Any) -> dict[Any, Any]:
    tags, key_tags = tag[1:] if tag else ({}, {})
    is_typed = typing.is_typeddict(class_of(hint))
    hints = field_hints(class_of(hint), typing.get_args(hint)) if is_typed else {}
    key_hint, item_hint = (Any, Any) if is_typed else (*typing.get_args(hint), Any, Any)[:2]
    plain_key = [JSON_KEY] if key_hint in (int, float) else None
    members = _rebuilt_members(form, tags, hints, item_hint)
    if not key_tags and key_hint in (Any, str):
        return members
    return {rebuild(name, key_tags.get(name, plain_key), key_hint): item for name, item in members.items()}


def _named(hint: Any, name: str) -> Any:
    """The class of this name among those that the hint allows, or None."""
    if type(hint) is type and _is_named(hint, name):
        return hint
    return next((it for option in options_of(hint) for it in _with_subclasses(option) if _is_named(it, name)), None)


def _with_subclasses(option: Any) -> Iterator[Any]:
    yield option
    if (kind := class_of(option)).__module__ not in ("builtins", "typing", "collections.abc"):
        subclasses: list[type] = type.__subclasses__(kind)
        for subclass in subclasses:
            yield from _with_subclasses(subclass)


def _is_named(option: Any, name: str) -> bool:
    return (kind := class_of(option)).__name__ == name and _is_class(kind)


@_for_each_class
def _is_class(kind: type) -> bool:
    return _is_record(kind) or issubclass(kind, enum.Enum) or (issubclass(kind, tuple) and hasattr(kind, "_fields"))


@_for_each_class
def _is_record(kind: type) -> bool:
    is_model = any(base.__name__ == "BaseModel" and str(base.__module__).startswith("pydantic") for base in kind.__mro__)
    return is_model or dataclasses.is_dataclass(kind)


def _is_rebuilt(kind: type) -> bool:
    return _is_class(kind) or kind in SCALARS or kind in SEQUENCE_TYPES


@_for_each_class
def _is_container(kind: type, is_mapping: bool) -> bool:
    is_collection = issubclass(kind, abc.Iterable) and not issubclass(kind, (str, bytes)) and not _is_record(kind)
    return is_collection and issubclass(kind, abc.Mapping) == is_mapping
