"""The members `revision` and `expect` of a claim.

They are sent as decimal strings, which no JSON parser rounds. What is not exactly a revision is refused before the claim."""

import operator
import re
from collections.abc import Mapping
from typing import Any, Final, SupportsIndex

from ._forms import BadValueError
from ._text import message

_REVISION_MAX: Final = 2**63 - 1
_DIGITS: Final = re.compile(r"0*([0-9]{1,19})")


def revision_members(members: Mapping[str, Any]) -> dict[str, str]:
    """Those of the two that have a value. `revision=None` is an error: it must not turn an entity into a plain key."""
    numbers = {"revision": check_revision("revision", members["revision"])} if "revision" in members else {}
    if members.get("expect") is not None:
        numbers["expect"] = check_revision("expect", members["expect"])
        if "revision" not in numbers or numbers["expect"] >= numbers["revision"]:
            raise BadValueError(f"expect is {numbers['expect']}, and needs a revision above it")
    return {name: str(number) for name, number in numbers.items()}


def check_revision(name: str, value: object) -> int:
    """Raises BadValueError unless it is an integer or its digits. A float may have been rounded already."""
    if isinstance(value, str) and (digits := _DIGITS.fullmatch(value)):
        number = int(digits[1])
    elif isinstance(value, SupportsIndex) and not isinstance(value, bool):
        number = operator.index(value)
    else:
        raise BadValueError(f"{name} must be an int from 0 to 2^63-1, or its digits, not {message(value, show=repr)}")
    if not 0 <= number <= _REVISION_MAX:
        raise BadValueError(f"{name} must be from 0 to 2^63-1, not {message(value, show=repr)}")
    return number


def read_revision(members: Mapping[str, Any], name: str) -> int | None:
    """A member of an answer or of a checked claim; None if it is absent."""
    digits = members.get(name)
    return None if digits is None else int(digits)
