"""Messages for operators. Making one never fails, and a node never refuses it: a message must not block a change of state."""

import functools
import os
import re
import socket
from collections.abc import Callable
from typing import Final

REASON_BYTES_MAX: Final = 512


def shown_tenant(tenant: object) -> str:
    """For the log. A hashed caller may be a credential, and its hash would let a reader guess that."""
    return re.sub(r"(?<![^/])[0-9a-f]{64}(?![^/])", "~hash", str(tenant))


def message(source: object, bytes_max: int = REASON_BYTES_MAX, show: Callable[[object], str] = str) -> str:
    """The text of `source` as well-formed UTF-8 of at most `bytes_max` bytes."""
    try:
        text = show(source)
    except Exception:
        text = type(source).__name__
    return text[:bytes_max].encode(errors="replace")[:bytes_max].decode(errors="ignore")


def holder_name() -> str:
    """This process, as a record names it to operators."""
    return _name_of(os.getpid())


@functools.cache
def _name_of(process: int) -> str:
    return f"{message(socket.gethostname(), 100)}, pid {process}"
