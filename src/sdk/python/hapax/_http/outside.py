"""What ends a claim outside of the middleware, for frameworks whose responses are iterables."""

import asyncio
import itertools
from collections.abc import AsyncIterable, AsyncIterator, Iterable, Iterator

from .._aio import apart
from .._run import spawn
from .holder import Holder


class Outside:
    """One call of the whole application. It ends the claim that the middleware hands to it."""

    def __init__(self) -> None:
        self.holder: Holder | None = None
        self.is_over = False

    def adopt(self, holder: Holder) -> bool:
        """False if the middleware must end the claim itself."""
        if self.is_over or (self.holder and self.holder.is_open):
            return False
        self.holder = holder
        return True


class Closing:
    """A WSGI response whose claim ends when the server closes it, if not before. `original` is closed first."""

    def __init__(self, holder: Holder, chunks: Iterable[bytes], original: object) -> None:
        self._holder = holder
        self._chunks = chunks
        self._original = original

    def __iter__(self) -> Iterator[bytes]:
        return itertools.chain(self._chunks)  # Not the iterator itself, which would be closed twice.

    def close(self) -> None:
        try:
            close(self._original)
        except BaseException as error:
            self._holder.fail(error)
            raise
        self._holder.end()


def close(iterable: object) -> None:
    """Closes a WSGI response."""
    if method := getattr(iterable, "close", None):
        method()


def follow(holder: Holder, chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Passes a stream on, and ends the claim with it. If the stream is dropped, the caller must call `holder.end`."""
    try:
        holder.answer_early()
        for chunk in chunks:  # noqa: UP028 `yield from` would close it a second time.
            yield chunk
    except GeneratorExit:
        raise
    except BaseException as error:
        holder.fail(error)
        raise
    holder.end()


async def follow_async(holder: Holder, chunks: AsyncIterable[bytes]) -> AsyncIterator[bytes]:
    """`follow` for an asynchronous stream."""
    try:
        await apart(holder.answer_early)
        async for chunk in chunks:
            yield chunk
    except (GeneratorExit, asyncio.CancelledError):
        spawn(holder.end)
        raise
    except Exception as error:
        await apart(holder.fail, error)
        raise
    await apart(holder.end)
