"""What makes two requests the same.

The node compares the JSON form of a request. That form must not change between versions, so it cannot tell `{1: "a"}` from
`{"1": "a"}`, or one class from another with the same fields. A request with such parts also has a digest of its types, which
is stored with the outcome. One with classes has a finer digest too, which goes with the claim. A digest decides where both the
record and the retry have one; otherwise the JSON form does."""

import contextlib
import functools
import hashlib
import json
import re
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from decimal import Decimal
from typing import Any, Final, cast

from ._forms import (
    LEAVES,
    BadValueError,
    Written,
    declared_names,
    is_plain,
    member_name,
    own_attributes,
    record_fields,
    result_json,
    scalar_form,
    sort_key,
    to_json,
)
from ._traits import BYTES, traits_of

#: Names that another type has in JSON too: keys that are no strings, and the tags below.
_AMBIGUOUS_NAME: Final = re.compile(r"-?[0-9][0-9.e+-]*|true|false|null|\$set|\$map|\$bytes|\$secret")
_PLAIN_MODULES: Final = ("builtins", "collections")
_PLAIN_DIGITS_MAX: Final = 100

#: Begins a note that only the claim's digest has: the stored one must not change.
_FINER: Final = "+"

#: A JSON pointer, and what the JSON form does not show about the value there.
_Note = tuple[str, str]


@dataclass(frozen=True)
class Request:
    """A copy of a request as JSON text or bytes, and the digests of its types: for the outcome, and for the claim."""

    form: Written | bytes
    types: str | None = None
    claimed_types: str | None = None


def request_of(value: object, fields: object = None) -> Request:
    """Raises BadValueError if the request has no faithful form. `fields` are the claim's: only those parts count."""
    if type(value) is Request:
        return value
    if isinstance(value, BYTES):
        return Request(bytes(value))
    notes: list[_Note] = []
    names: set[str] = set()
    try:
        if is_plain(value, names) and not any(map(_is_ambiguous, names)):
            return Request(Written(to_json(value)))
        form = Written(to_json(_form(value, "", notes)))
    except RecursionError:
        raise BadValueError("the request contains itself, or is nested too deeply") from None
    except (TypeError, ValueError) as error:
        raise BadValueError(f"the request cannot be compared: {error}") from None
    if isinstance(fields, dict):
        notes = [(f"{name}{at[len(pointer):]}", note) for name, pointer in fields.items() for at, note in notes
                 if f"{at}/".startswith(f"{pointer}/")]
    stored = _stored(notes)
    has_classes = any(note.startswith("class ") for _, note in notes)
    return Request(form, _digest(stored)[:32] if stored else None, f"python:{_digest(notes)}" if has_classes else None)


@functools.lru_cache(maxsize=1024)
def _is_ambiguous(name: str) -> bool:
    return bool(_AMBIGUOUS_NAME.fullmatch(name))


def _stored(notes: list[_Note]) -> list[_Note]:
    return [it for it in notes if not it[1].startswith(_FINER)]


def _digest(notes: list[_Note]) -> str:
    return hashlib.sha256(sort_key(sorted(notes)).encode()).hexdigest()


def _class_notes(value: Any) -> Iterable[str]:
    """The module is left out: that of a script is `__main__` in one process, and its name in another."""
    yield f"class {type(value).__name__}"
    yield f"{_FINER}class {type(value).__qualname__}"
    for name, content in (getattr(value, "__pydantic_private__", None) or {}).items():
        if content is not None:
            with contextlib.suppress(TypeError, ValueError):  # Not data, such as a connection.
                yield f"{_FINER}attribute {name} {sort_key(_form(content, '', []))}"


def _form(value: Any, at: str, notes: list[_Note]) -> Any:
    if type(value) in LEAVES:
        return value
    traits = traits_of(value)
    if traits.is_enum:
        notes += [(at, note) for note in _class_notes(value)]
        return _form(_bare(value) if traits.is_scalar else value.value, at, notes)
    is_known = traits.is_scalar or traits.is_mapping or traits.is_sequence or traits.is_set or isinstance(value, Decimal)
    if is_known and type(value).__module__ not in _PLAIN_MODULES and type(value) is not Decimal:
        notes += [(at, note) for note in _subclass_notes(value)]
    if traits.is_scalar:
        return scalar_form(value)
    if traits.is_mapping:
        return _mapping_form(list(value.items()), at, notes)
    if traits.is_sequence:
        return [_form(item, f"{at}/{index}", notes) for index, item in enumerate(value)]
    if traits.is_set:
        return _tagged("$set", _unordered(value, f"{at}/$set", notes), at, notes)
    if traits.is_bytes:
        return _tagged("$bytes", scalar_form(value), at, notes)
    if isinstance(value, Decimal):
        return _decimal_form(value)
    if traits.is_secret:  # Its text is the same for all values.
        secret = sort_key(_form(value.get_secret_value(), at, notes))
        return _tagged("$secret", hashlib.sha256(secret.encode()).hexdigest(), at, notes)
    if (fields := record_fields(value, with_private=True)) is not None:
        notes += [(at, note) for note in _class_notes(value)]
        return _mapping_form(list(fields.items()), at, notes, declared_names(value))
    if traits.is_of_stripe:  # Any other `to_dict` may leave out what tells two requests apart.
        return _form({name: item for name, item in value.to_dict().items() if name != "pending_webhooks"}, at, notes)
    return scalar_form(value)


def _bare(member: Any) -> Any:
    """What `json` writes for an enum member that is a string or a number; its `value` may be something else."""
    if isinstance(member, str):
        return str.__str__(member)
    return int.__int__(member) if isinstance(member, int) else float.__float__(member)


def _mapping_form(pairs: list[tuple[Any, Any]], at: str, notes: list[_Note], declared: Collection[str] = ()) -> Any:
    """The node takes a null for an absent member, unless it is noted. Only a `declared` field is not."""
    names = [name for key, _ in pairs if (name := key if type(key) is str else member_name(key)) is not None]
    if len(set(names)) < len(pairs):
        return _tagged("$map", _unordered(pairs, f"{at}/$map", notes), at, notes)
    members = {}
    for name, (key, item) in zip(names, pairs, strict=True):
        is_noted = type(key) is not str or _is_ambiguous(name)
        if not is_noted and item is not None and type(item) in LEAVES:
            members[name] = item
            continue
        here = f"{at}/{name.replace('~', '~0').replace('/', '~1')}"
        if is_noted:
            notes.append((here, f"key {type(key).__name__}"))
        members[name] = _form(item, here, notes)
        if members[name] is None and (item is not None or name not in declared):
            notes.append((here, f"{_FINER}null"))
    return members


def _tagged(tag: str, content: Any, at: str, notes: list[_Note]) -> dict[str, Any]:
    notes.append((at, tag))
    return {tag: content}


def _unordered(items: Iterable[Any], at: str, notes: list[_Note]) -> list[Any]:
    """The forms of the items, in an order that depends on their content only."""
    entries = []
    for item in items:
        own: list[_Note] = []
        entries.append((_form(item, "", own), sorted(own)))
    entries.sort(key=lambda it: (sort_key((it[0], _stored(it[1]))), sort_key(it[1])))
    notes.extend((f"{at}/{index}{below}", note) for index, (_, own) in enumerate(entries) for below, note in own)
    return [form for form, _ in entries]


def _decimal_form(value: Decimal) -> str:
    """One spelling for equal amounts. `Decimal.normalize` would round to the precision of the context."""
    if type(value) is not Decimal:  # A subclass, or a proxy.
        value = Decimal(cast(Any, value).as_tuple())
    if not value.is_finite():
        return str(value)
    if not value:
        return "0"
    digits, _, of_first = format(value, "E").partition("E")
    kept = digits.replace(".", "").rstrip("0")
    exponent = int(of_first) + 1 - len(kept.lstrip("-"))
    text = f"{kept}E{exponent}"
    return format(Decimal(text), "f") if abs(exponent) <= _PLAIN_DIGITS_MAX else text


def _subclass_notes(value: Any) -> Iterable[str]:
    """What an instance of a subclass holds beside the content of its base class."""
    kind = type(value)
    yield f"class {kind.__name__}"
    # Private attributes of what `json` writes may differ between a call and its retry, and stored records never had them.
    hidden = own_attributes(value, with_private=isinstance(value, (Decimal, set, frozenset)))
    if isinstance(value, dict) and hasattr(kind, "getlist"):  # `items()` shows only one of the values of each key.
        hidden["getlist()"] = {key: cast(Any, value).getlist(key) for key in value}
    for name, content in hidden.items():
        with contextlib.suppress(TypeError, ValueError):  # Not data: a connection, or the owner of this value.
            yield f"attribute {name} {sort_key(json.loads(result_json(content)))}"
