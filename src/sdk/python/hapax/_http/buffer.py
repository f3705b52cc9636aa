"""Holds a response back until its claim has ended, or follows it to its end as a stream."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from typing import Any, Final

from .._clock import now
from .._result import RESULT_BYTES_MAX
from .response import OUTCOME_HEADER, WITHOUT_BODY, Response
from .rules import OUTCOMES

_BUFFER_TIMEOUT_S: Final = 54.0


class Buffer:
    """A response from its status on. `called` is when the handler was called; `on_progress` hears of each part of a stream."""

    def __init__(self, status: int, headers: Iterable[tuple[str, str]], called: float,
                 on_progress: Callable[[], None] | None = None) -> None:
        self._on_progress = on_progress
        #: Whether the handler has given all of the body.
        self.is_whole = False
        #: Whether an error has ended the body.
        self.is_broken = False
        self.status, self._headers, self._called = status, list(headers), called
        named = {name.lower(): value for name, value in self._headers}
        self.states_outcome = named.get(OUTCOME_HEADER) in OUTCOMES
        length = named.get("content-length", "")
        self._length = int(length) if length.isdecimal() and status not in WITHOUT_BODY else None
        self._chunks: list[bytes] = []
        self._size = 0
        self.is_stream = named.get("content-type", "").partition(";")[0].strip().lower() == "text/event-stream"

    @property
    def is_cut_short(self) -> bool:
        """Whether a response that has ended is shorter than it said."""
        return self.is_whole and self._size < (self._length or 0)

    def add(self, chunk: bytes, is_last: bool = False) -> None:
        # A first chunk may be the whole response of a slow handler, which an iterator shows only with its next step.
        may_be_whole = is_last or not self._size or self._size + len(chunk) == self._length
        if chunk:
            self._chunks.append(chunk if isinstance(chunk, bytes) else bytes(chunk))
            self._size += len(self._chunks[-1])
        if self._size > RESULT_BYTES_MAX or (not may_be_whole and now() - self._called >= _BUFFER_TIMEOUT_S):
            self.is_stream = True
        if self.is_stream and self._on_progress:
            self._on_progress()
        self.is_whole |= is_last

    def take(self) -> bytes:
        """Returns what is buffered. Only a stream forgets it."""
        data = b"".join(self._chunks)
        self._chunks = [] if self.is_stream else [data]
        return data

    def fill(self, chunks: Iterator[bytes]) -> Iterator[bytes]:
        """Reads as much as is held back; returns the whole body."""
        while not self.is_stream and not self.is_whole:
            self._add_next(next(chunks, None))

        def body() -> Iterator[bytes]:
            yield self.take()
            with self._noting_errors():
                while not self.is_whole:
                    self._add_next(next(chunks, None))
                    if data := self.take():
                        yield data

        return body()

    async def fill_async(self, chunks: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        """`fill` for an asynchronous body."""
        while not self.is_stream and not self.is_whole:
            self._add_next(await anext(chunks, None))

        async def body() -> AsyncIterator[bytes]:
            yield self.take()
            with self._noting_errors():
                while not self.is_whole:
                    self._add_next(await anext(chunks, None))
                    if data := self.take():
                        yield data

        return body()

    def to_wire(self) -> dict[str, Any]:
        body = b"" if self.is_stream else self.take()
        return Response(self.status, self._headers, body)._to_wire(is_whole=not self.is_stream)

    def _add_next(self, chunk: bytes | None) -> None:
        self.add(chunk or b"", is_last=chunk is None)

    @contextlib.contextmanager
    def _noting_errors(self) -> Iterator[None]:
        """An outer middleware may swallow the error."""
        try:
            yield
        except BaseException as error:
            self.is_broken |= not isinstance(error, (GeneratorExit, asyncio.CancelledError))
            raise
