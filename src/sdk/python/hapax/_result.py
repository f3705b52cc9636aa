"""The stored form of a result, whether the work returned it or a lookup found it."""

import contextlib
import logging
from collections.abc import Callable, Sequence
from hashlib import sha256
from typing import Any, Final

from ._forms import Written, is_plain, loaded, result_form, result_json, to_json
from ._lazy import Layer, check_finished
from ._options import Hook
from ._rebuild import rebuild
from ._tags import AS_JSON, Tag, pack, tag_of
from ._text import message
from ._traits import BYTES

_log = logging.getLogger("hapax")
RESULT_BYTES_MAX: Final = 256 << 10
_TAGS_BYTES_MAX: Final = 6 << 10  # All metadata has 8 KiB.
# Headers in the metadata of an outcome. Other languages ignore them.
TYPES_HEADER: Final = "hapax-python-request-types"
TAGS_HEADER: Final = "hapax-python-result-types"
LAYERS_HEADER: Final = "hapax-python-lazy"
ITERATORS: Final = (Layer.ITERATOR, Layer.ASYNC_ITERATOR)

#: In place of a result that cannot be stored.
NO_FORM: Final = object()


def success_form(operation: str, value: object, encode: Hook) -> Any:
    """The encoded value as `Written`, bytes or NO_FORM. Raises TypeError if a part of it is work that has not run."""
    encoded = _converted(operation, encode, value) if encode else value
    with contextlib.suppress(Exception):  # Its conversion below reports that.
        if is_plain(encoded, set()):
            return Written(to_json(encoded), was_plain=True)
    check_finished(value if encoded is NO_FORM else encoded)
    return NO_FORM if encoded is NO_FORM else _converted(operation, _stored, encoded)


def form_of(operation: str, value: object) -> Any:
    """JSON types, bytes or NO_FORM."""
    return loaded(_converted(operation, _stored, value))


def _stored(value: object) -> Written | bytes:
    return bytes(value) if isinstance(value, BYTES) else Written(result_json(value))


def typed_result(value: Any, stored: Written | bytes, hint: Any) -> tuple[Any, Tag]:
    """What every caller gets of a result, and the tag to store with its form. That is the JSON form if no more can be rebuilt."""
    if isinstance(stored, bytes):
        return stored, None
    form = loaded(stored)
    try:
        tag = None if stored.was_plain else tag_of(value)
        rebuilt = rebuild(form, tag, hint)
        # A validator that changes its value would change it again for each reader.
        if rebuilt is form or (len(pack(tag)) <= _TAGS_BYTES_MAX and result_form(rebuilt) == form):
            return rebuilt, tag
    except Exception as error:
        _log.debug("a result cannot be rebuilt, and every caller gets its JSON form: %s", type(error).__name__)
    return form, AS_JSON


def headers_of(request_types: str | None, layers: Sequence[Layer], tag: Tag = None) -> list[tuple[str, str]]:
    """The headers that are stored with an outcome."""
    lazy = " ".join(layer.value for layer in layers)
    headers = {TYPES_HEADER: request_types, LAYERS_HEADER: lazy, TAGS_HEADER: pack(tag) if tag else None}
    return [(name, value) for name, value in headers.items() if value]


def members_of(form: Any, headers: Sequence[tuple[str, str]], keep: bool) -> dict[str, Any]:
    """The members of `complete` or `resolve` that store the form, or else its length and hash."""
    if form is not NO_FORM and not isinstance(form, (Written, bytes)):
        form = Written(to_json(form))
    data = b"" if form is NO_FORM else form if isinstance(form, bytes) else form.text
    metadata = {"metadata": {"headers": headers}} if headers else {}
    if keep and form is not NO_FORM and len(data) <= RESULT_BYTES_MAX:
        return {"result": form, **metadata}
    return {"result_omitted": {"length": len(data), "sha256": sha256(data).hexdigest()}, **metadata}


def _converted(operation: str, convert: Callable[[Any], Any], value: object) -> Any:
    try:
        return convert(value)
    except Exception as error:
        _log.error("the result of %s cannot be stored: %s. Convert it with the option `encode`", operation, message(error))
        return NO_FORM
