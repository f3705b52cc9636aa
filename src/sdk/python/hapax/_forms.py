"""The JSON form of Python values.

A value that `json` can write keeps exactly that form. Other ordinary types get one that holds all of their content. Anything
else raises `BadValueError`: a value is never emptied or rounded."""

import base64
import dataclasses
import datetime
import enum
import functools
import ipaddress
import json
import math
import pathlib
import types
import uuid
from collections.abc import Collection
from decimal import Decimal
from fractions import Fraction
from typing import Any, Final

from ._traits import traits_of

#: A value of exactly one of these types is its own form, and has no parts. Each walk passes over it without a call.
LEAVES: Final = frozenset({str, int, bool, type(None)})
#: Nor has one of these any parts. JSON has it as text.
TEXTS: Final = frozenset({Decimal, uuid.UUID, datetime.datetime, datetime.date, datetime.time, datetime.timedelta})
_ENCODER: Final = json.JSONEncoder(ensure_ascii=False, check_circular=False, allow_nan=False, separators=(",", ":"))
_WRITTEN_BY_STR: Final = (
    Decimal, uuid.UUID, pathlib.PurePath, Fraction,
    ipaddress.IPv4Address, ipaddress.IPv6Address, ipaddress.IPv4Network, ipaddress.IPv6Network,
)


class BadValueError(TypeError, ValueError):
    """A value that cannot be used. Callers catch either base class, as they do for `json.dumps`."""


@dataclasses.dataclass(frozen=True, slots=True)
class Written:
    """A form as JSON text. `was_plain` is what `is_plain` said of its value."""

    text: bytes
    was_plain: bool = dataclasses.field(default=False, compare=False, repr=False)


def loaded(form: Any) -> Any:
    """A new copy of a form that is `Written`; any other as it is."""
    return json.loads(form.text) if isinstance(form, Written) else form


def to_json(form: Any) -> bytes:
    """The text of a value that consists of JSON types only."""
    return _ENCODER.encode(form).encode()


def is_plain(value: Any, names: set[str]) -> bool:
    """Whether it consists of exactly the types that `json` reads, and so is its own form. Collects the names of its members."""
    if type(value) is dict:
        for name, item in value.items():
            if type(name) is not str or not (type(item) in LEAVES or is_plain(item, names)):
                return False
        names.update(value)
        return True
    if type(value) is list:
        for item in value:  # noqa: SIM110
            if not (type(item) in LEAVES or is_plain(item, names)):
                return False
        return True
    return type(value) in LEAVES or (type(value) is float and math.isfinite(value))


def sort_key(form: Any) -> str:
    """Orders the items of a set the same way in every process."""
    return json.dumps(form, sort_keys=True)


def own_dict(value: Any) -> dict[Any, Any] | None:
    """What `to_dict()` returns, as the results of providers' clients have it; None for other values."""
    members = value.to_dict() if callable(getattr(type(value), "to_dict", None)) else None
    return members if isinstance(members, dict) else None


def scalar_form(value: Any) -> Any:
    """The form of a value without parts."""
    if isinstance(value, float) and not math.isfinite(value):
        raise BadValueError(f"{float(value)} has no JSON form")
    traits = traits_of(value)
    if traits.is_scalar:
        return value
    if traits.is_bytes:
        return base64.b64encode(bytes(value)).decode()
    if isinstance(value, (datetime.date, datetime.time)):
        return value.isoformat()
    if type(value) is datetime.timedelta:  # A subclass may be finer than microseconds.
        return _duration(value)
    if isinstance(value, _WRITTEN_BY_STR) or traits.is_url:
        return str(value)
    raise BadValueError(f"a value of type {type(value).__name__} has no JSON form")


def _duration(value: datetime.timedelta) -> str:
    """ISO 8601, in seconds."""
    seconds, micros = divmod(abs(value) // datetime.timedelta(microseconds=1), 1_000_000)
    digits = f"{seconds}.{micros:06}".rstrip("0").rstrip(".")
    return f"{'-' if value.days < 0 else ''}PT{digits}S"


def member_name(key: object) -> str | None:
    """The name that a dict's key has in a JSON object; None if it cannot be a name."""
    if isinstance(key, str):
        return str.__str__(key)
    if traits_of(key).is_scalar:
        return json.dumps(scalar_form(key))
    if isinstance(key, enum.Enum):
        return member_name(key.value)
    try:
        return str(scalar_form(key))
    except BadValueError:
        return None


def own_attributes(value: object, *, with_private: bool, known: Collection[str] = ()) -> dict[str, Any]:
    """The attributes and slots of an instance. Cached properties are left out: they differ between a call and its retry."""
    kind: type = type(value)
    stored = [name for name in getattr(value, "__dict__", ())
              if name not in known and not hasattr(getattr(kind, name, None), "__get__")]
    hidden = "__" if with_private else "_"
    return {name: getattr(value, name, None) for name in traits_of(value).slots + stored if not name.startswith(hidden)}


def record_fields(value: Any, *, with_private: bool = False) -> dict[str, Any] | None:
    """All fields of a dataclass, a pydantic model or a namespace, also undeclared ones; None for other values."""
    traits = traits_of(value)
    if traits.fields is not None:
        declared = {name: getattr(value, name) for name in traits.fields}
        if traits.slots or not declared.keys() >= getattr(value, "__dict__", declared).keys():
            declared |= own_attributes(value, with_private=with_private, known=declared)
        return declared
    if traits.is_model:
        if not hasattr(value, "model_dump"):  # Version 1.
            return dict(vars(value))
        return {name: getattr(value, name) for name in declared_names(value)} | dict(value.model_extra or {})
    return dict(vars(value)) if type(value) is types.SimpleNamespace else None


def declared_names(value: Any) -> Collection[str]:
    """The fields that every instance of a dataclass or a pydantic model has."""
    kind: type = type(value)
    return _declared(kind)


@functools.lru_cache(maxsize=1024)
def _declared(kind: type) -> Collection[str]:
    return getattr(kind, "__dataclass_fields__", None) or getattr(kind, "model_fields", None) or getattr(kind, "__fields__", ())


def result_json(value: object) -> bytes:
    """The JSON text of a result or a checkpoint."""
    try:
        return to_json(value if is_plain(value, set()) else result_form(value))
    except RecursionError:
        raise BadValueError("the value contains itself, or is nested too deeply") from None


def body_json(members: dict[str, Any]) -> bytes:
    """The text of a call. It takes that of a member which is `Written` as it is, and so for the end of a step or a flow."""
    taken = {name: it.text for name, it in members.items() if type(it) is Written}
    taken |= {name: body_json(members[name]) for name in ("ended", "complete") if type(members.get(name)) is dict}
    own = result_json({name: it for name, it in members.items() if name not in taken})[1:-1]
    return b"{%s}" % b",".join([own] * bool(own) + [b'"%s":%s' % (name.encode(), text) for name, text in taken.items()])


def result_form(value: Any) -> Any:
    """The value as JSON types."""
    # Loops, not comprehensions: with one frame for each level, this goes as deep as `json` does.
    traits = traits_of(value)
    if traits.is_scalar or type(value) in TEXTS:
        return scalar_form(value)
    if traits.is_mapping:
        members = {}
        for key, item in value.items():
            name = key if type(key) is str else member_name(key)
            if name is None or name in members:
                raise BadValueError(f"a key of type {type(key).__name__} has no name of its own in JSON")
            members[name] = item if type(item) in LEAVES else result_form(item)
        return members
    if traits.is_sequence or traits.is_set:
        items = []
        for item in value:
            items.append(item if type(item) in LEAVES else result_form(item))  # noqa: PERF401
        return sorted(items, key=sort_key) if traits.is_set else items
    if traits.is_enum:
        return result_form(value.value)
    if type(value) is Written:
        return loaded(value)
    if traits.is_model:  # As the model writes itself: it can read that, and its excluded fields stay out.
        return result_form(dumped(value))
    fields = record_fields(value)
    fields = own_dict(value) if fields is None else fields
    return scalar_form(value) if fields is None else result_form(fields)


def dumped(model: Any) -> Any:
    """A model under its aliases; under its field names if it reads only those back, as with a `serialization_alias`."""
    if not hasattr(model, "model_dump"):  # Version 1.
        return model.dict(by_alias=True)
    by_alias, by_name = model.model_dump(by_alias=True), model.model_dump(by_alias=False)
    return by_name if by_alias != by_name and not _rebuilds(model, by_alias) and _rebuilds(model, by_name) else by_alias


def _rebuilds(model: Any, members: Any) -> bool:
    try:
        return bool(type(model).model_validate(members) == model)
    except Exception:
        return False
