"""Reads the body of a request."""

import io
from collections.abc import Callable
from typing import Any, Final

from . import refusals
from .response import Response

_DISCARDED_BYTES_MAX: Final = 16 << 20  # A client that is still sending may not read its refusal.
_READ_BYTES: Final = 64 << 10

#: The whole body, or the refusal of its request.
Body = bytes | Response


class Collector:
    """Collects a body of the declared length, if any. It discards one over `limit`."""

    def __init__(self, length: int | None, limit: int) -> None:
        self._length, self._data = length, io.BytesIO()
        self._limit = limit
        self.size = 0

    @property
    def wants_more(self) -> bool:
        return max(self.size, self._length or 0) <= self._limit + _DISCARDED_BYTES_MAX

    def add(self, chunk: bytes) -> None:
        self.size += len(chunk)
        if self.size <= self._limit:
            self._data.write(chunk)

    def body(self, is_broken: bool = False) -> Body:
        if max(self.size, self._length or 0) > self._limit:
            return refusals.too_large(self._limit)
        return refusals.unreadable() if is_broken or self.size < (self._length or 0) else self._data.getvalue()


def read_stream(read: Callable[[int], bytes], length: int | None, limit: int) -> Body:
    """Reads `length` bytes, or to the end."""
    collector = Collector(length, limit)
    try:
        while collector.wants_more and collector.size != length:
            if not (chunk := read(_READ_BYTES if length is None else min(_READ_BYTES, length - collector.size))):
                break
            collector.add(chunk)
    except Exception:  # Each server has its own exceptions for a broken body.
        return collector.body(is_broken=True)
    return collector.body()


def read_environ(environ: dict[str, Any], length: int | None, limit: int) -> Body:
    """Reads `wsgi.input`, and puts the body back for the application."""
    if length is None and not environ.get("wsgi.input_terminated"):
        return refusals.unreadable() if "HTTP_TRANSFER_ENCODING" in environ else b""
    body = read_stream(environ["wsgi.input"].read, length, limit)
    if body == b"" and "HTTP_TRANSFER_ENCODING" in environ:  # If earlier code has read it, all bodies would look the same.
        return refusals.unreadable()
    if isinstance(body, bytes):
        environ["wsgi.input"], environ["CONTENT_LENGTH"] = io.BytesIO(body), str(len(body))
        environ.pop("HTTP_TRANSFER_ENCODING", None)
    return body
