"""The types of a result that its JSON form does not show. They are stored in a header beside it, which other readers ignore.

A tag is None for plain JSON, or a list that begins with the name of a type:

    [SCALAR], ["datetime", ZONE]             a value that JSON has as text
    [SEQUENCE, [TAG, ...]]                   with the tags of its items, or none if all are plain
    [MAPPING, {NAME: TAG}, {NAME: TAG}]      with those of its values, and of its keys
    ["class", NAME, TAG]                     an application's class, and the tag of its content
    ["stripe"]                               an object of Stripe's client
    ["json"]                                 for a whole result: every caller gets the JSON form"""

import base64
import datetime
import enum
import ipaddress
import json
import pathlib
import types
import uuid
import zlib
from collections import Counter, OrderedDict, deque
from collections.abc import Callable, Collection
from decimal import Decimal
from fractions import Fraction
from typing import Any, Final

from ._forms import LEAVES, TEXTS, dumped, member_name, own_dict, record_fields, result_form, sort_key
from ._traits import BYTES, traits_of

Tag = list[Any] | None
AS_JSON: Final = ["json"]
OF_STRIPE: Final = ["stripe"]


def _duration(text: str) -> datetime.timedelta:
    return datetime.timedelta(microseconds=int(Fraction(text.replace("PT", "").removesuffix("S")) * 1_000_000))


#: Each type that JSON has as text, and what reads that. A subclass stands before its base.
SCALARS: Final[dict[type, Callable[[str], Any]]] = {
    datetime.datetime: datetime.datetime.fromisoformat, datetime.date: datetime.date.fromisoformat,
    datetime.time: datetime.time.fromisoformat,
    datetime.timedelta: _duration, bytes: base64.b64decode, bytearray: lambda text: bytearray(base64.b64decode(text)),
    **{kind: kind for kind in (
        Decimal, Fraction, uuid.UUID, pathlib.Path, pathlib.PurePosixPath, pathlib.PureWindowsPath, ipaddress.IPv4Interface,
        ipaddress.IPv6Interface, ipaddress.IPv4Address, ipaddress.IPv6Address, ipaddress.IPv4Network, ipaddress.IPv6Network,
    )},
}
SEQUENCE_TYPES: Final = (tuple, set, frozenset, deque, list)
MAPPING_TYPES: Final = (Counter, OrderedDict, types.SimpleNamespace, frozendict, dict)
#: The tag of a key that is a number, a boolean or None.
JSON_KEY: Final = "key"


def tag_of(value: Any) -> Tag:
    """The tag of a value that has a JSON form."""
    if type(value) in LEAVES or type(value) is float:
        return None
    if type(value) in TEXTS:
        return _of_text(value)
    traits = traits_of(value)
    if traits.is_enum:
        return _of_class(value, tag_of(value.value))
    if traits.is_of_stripe:
        return OF_STRIPE
    if traits.is_mapping:
        return _of_mapping(value, _name(value, MAPPING_TYPES) or "dict")
    if traits.is_sequence or traits.is_set:
        tag = _of_sequence(value)
        return _of_class(value, tag) if isinstance(value, tuple) and hasattr(value, "_fields") else tag
    if traits.is_model:
        return _of_class(value, tag_of(dumped(value)))
    if (fields := record_fields(value)) is not None:
        is_namespace = type(value) is types.SimpleNamespace
        return _of_mapping(fields, "SimpleNamespace") if is_namespace else _of_class(value, _of_mapping(fields, "dict"))
    if (members := own_dict(value)) is not None:
        return _of_mapping(members, "dict")
    return _of_text(value)


def _of_text(value: Any) -> Tag:
    if isinstance(value, datetime.datetime) and (zone := getattr(value.tzinfo, "key", None)):
        return ["datetime", zone]
    name = _name(value, SCALARS) or ("bytes" if isinstance(value, BYTES) else None)
    return [name] if name else None


def pack(tag: Tag) -> str:
    """The header's value. The tags of a long list repeat, and so take little room."""
    return base64.b64encode(zlib.compress(json.dumps(tag, separators=(",", ":")).encode())).decode()


def unpack_tag(header: str | None) -> Tag:
    """Reverses `pack`."""
    return json.loads(zlib.decompress(base64.b64decode(header))) if header else None


def _name(value: object, kinds: Collection[type]) -> str | None:
    if type(value) in kinds:
        return type(value).__name__
    return next((kind.__name__ for kind in kinds if isinstance(value, kind)), None)


def _of_class(value: object, content: Tag) -> Tag:
    return ["class", type(value).__name__, content]


def _of_sequence(value: Any) -> Tag:
    items = sorted(value, key=lambda item: sort_key(result_form(item))) if traits_of(value).is_set else value
    name = _name(value, SEQUENCE_TYPES) or "list"
    tags = list(map(tag_of, items))
    return [name, tags] if any(tags) else None if name == "list" else [name, []]


def _of_mapping(mapping: Any, name: str) -> Tag:
    values = {key if type(key) is str else member_name(key): tag for key, item in mapping.items()
              if type(item) not in LEAVES and (tag := tag_of(item))}
    keys = {member_name(key): _of_key(key) for key in mapping if type(key) is not str}
    return [name, values, keys] if values or keys or name != "dict" else None


def _of_key(key: object) -> Tag:
    if isinstance(key, enum.Enum):
        return _of_class(key, _of_key(key.value))
    return [JSON_KEY] if key is None or isinstance(key, (int, float)) else tag_of(key)
