"""The checkpoint of a request on a route with `only_flows`. It names the flows that any of its attempts has called."""

import json
from typing import Any, Final

_MEMBER: Final = "hapax_flows"
_CHECKPOINT_BYTES: Final = 4096
_KEY_BYTES: Final = 255


def entries_in(checkpoint: Any) -> list[str]:
    """Those of a grant's checkpoint; none in any other."""
    entries = checkpoint.get(_MEMBER) if isinstance(checkpoint, dict) else None
    return list(entries) if isinstance(entries, list) else []


def entry_of(tenant: str, operation: str, key: object) -> str | None:
    """None for a key that no node takes."""
    return f"{tenant} {operation} {key.hex()}" if isinstance(key, bytes) and len(key) <= _KEY_BYTES else None


def with_entry(entries: list[str], entry: str) -> list[str]:
    """The oldest ones make room."""
    more = [*entries, entry]
    while len(checkpoint_of(more)) > _CHECKPOINT_BYTES:
        del more[0]
    return more


def checkpoint_of(entries: list[str]) -> bytes:
    """A node knows it by its first bytes."""
    return json.dumps({_MEMBER: entries}, separators=(",", ":")).encode()
