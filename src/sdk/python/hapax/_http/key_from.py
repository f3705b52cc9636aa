"""The option `key_from`: where the key of a request is."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from .._options import accepts
from .response import CREDENTIALS
from .rules import HEADER_NAME, require

DEFAULT_HEADER: Final = "idempotency-key"


class Place(NamedTuple):
    """`source` is `header`, `json`, `form`, `path` or `function`."""

    source: str
    name: str


def places_of(key_from: object) -> list[Place]:
    """The place of the key, or those of its parts. Raises BadValueError."""
    if callable(key_from) and accepts(key_from, (None, None), {}):
        return [Place("function", "")]
    parts = key_from if isinstance(key_from, Sequence) and not isinstance(key_from, str) else [key_from]
    require(parts, "key_from must not be an empty list")
    return [_place(part) for part in parts]


def _place(text: object) -> Place:
    source, _, name = str(text).partition(":")
    is_valid = {"header": HEADER_NAME.fullmatch(name), "json": name.startswith("/"), "form": name, "path": name}.get(source)
    require(is_valid, "key_from must be header:NAME, json:/POINTER, form:NAME, path:NAME, a list of these, "
                      "or a function of request and body")
    if source == "header":
        name = name.lower()
        require(name.replace("_", "-") not in CREDENTIALS, f"key_from: {name} is a credential, and operators see keys")
    return Place(source, name)
