"""The W3C `traceparent` that calls are sent with.

Tracing never fails a call: a source that raises, or gives anything but a valid `traceparent`, means no trace."""

import logging
import re
import sys
from collections.abc import Callable, Mapping
from typing import Any, Final

_log = logging.getLogger("hapax")
_VALID: Final = re.compile(r"(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}")

#: Gives the `traceparent` of the span that is current.
Source = Callable[[], str | None]


def choose(members: Mapping[str, Any], source: Source) -> str | None:
    """The member `traceparent` if it is given; else the member `trace` if it is valid; else what the source gives now."""
    if "traceparent" in members:
        return _valid(members["traceparent"])
    try:
        return _valid(members.get("trace")) or _valid(source())
    except Exception:
        _log.exception("the function for `traceparent` failed, and the call has no trace")
        return None


def of_opentelemetry() -> str | None:
    """The current span, if the application has imported OpenTelemetry."""
    current_span = getattr(sys.modules.get("opentelemetry.trace"), "get_current_span", None)
    if current_span is None:
        return None
    span = current_span().get_span_context()
    return f"00-{span.trace_id:032x}-{span.span_id:016x}-{span.trace_flags:02x}"


def _valid(text: object) -> str | None:
    return text if isinstance(text, str) and _VALID.fullmatch(text) else None
