"""The times of a claim. `first_sent` is sent as a text, which the node reads and checks."""

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Any, Final

from ._forms import BadValueError
from ._text import message

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)


def first_sent_members(members: Mapping[str, Any]) -> dict[str, str]:
    """The member, if it is given. `first_sent=None` is an error: it must not turn the protection off."""
    return {"first_sent": first_sent_text(members["first_sent"])} if "first_sent" in members else {}


def queued_at_members(time: object) -> dict[str, int]:
    """The member `queued_at_ms`, unless the message has no time. Raises BadValueError."""
    if time is None:
        return {}
    if isinstance(time, datetime) and time.utcoffset() is not None:
        return {"queued_at_ms": (time - _EPOCH) // timedelta(milliseconds=1)}
    raise BadValueError(f"queued_at must be a datetime with a time zone, or None, not {message(time, show=repr)}")


def first_sent_text(time: object) -> str:
    """Raises BadValueError for a datetime without a zone, and for a float, which is usually seconds."""
    if isinstance(time, str):
        return time
    if isinstance(time, datetime) and time.utcoffset() is not None:
        return str((time - _EPOCH) // timedelta(milliseconds=1))
    if isinstance(time, int) and not isinstance(time, bool):
        return f"{time:d}"
    forms = "a datetime with a time zone, an int of milliseconds since 1970, or RFC 3339"
    raise BadValueError(f"first_sent must be {forms}, not {message(time, show=repr)}")
