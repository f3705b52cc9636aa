"""Sends calls through `/v1/batch`.

Only calls of one client, to one node and with one trace share a request. Each gets the reply that it would get alone, or the
error of the request, or is told to go alone. Each caller waits by itself, so none depends on another one's deadline."""

import threading
from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final, NamedTuple
from urllib.parse import SplitResult

from ._clock import now
from ._connections import Connections, Reply
from ._threads import submit

_VERBS: Final = ("claim", "renew", "step", "complete", "release", "resolve", "forget", "get")
_PREFIXES: Final = {f"/v1/{verb}": b'{"verb":"%s",' % verb.encode() for verb in _VERBS}
_CALL_BYTES_MAX: Final = 16 << 10
_BATCH_BYTES_MAX: Final = 512 << 10
_BATCH_CALLS_MAX: Final = 256


class Destination(NamedTuple):
    """What the calls of a batch have in common."""

    connections: Connections
    node: SplitResult
    traceparent: str | None


class Call:
    """One send of a call. Once `done` is released, `outcome` is its reply or error, or None if it was not sent."""

    def __init__(self, destination: Destination, path: str, body: bytes, within: float) -> None:
        self.destination, self.text, self.until = destination, _PREFIXES[path] + body[1:], now() + within
        self.outcome: Reply | Exception | None = None
        self.done = threading.Lock()
        self.done.acquire()


def fits(path: str, body: bytes) -> bool:
    """Whether a call that does not wait may go in a batch."""
    return path in _PREFIXES and len(body) <= _CALL_BYTES_MAX


def dispatch(calls: list[Call]) -> None:
    """Begins to send those that can share a request, and returns the others to their callers. It does not block."""
    groups: defaultdict[Destination, list[Call]] = defaultdict(list)
    at = now()
    for call in calls:
        if call.until > at:
            groups[call.destination].append(call)
    for group in groups.values():
        for batch in _split(group):
            if len(batch) == 1 or not _begin(batch):
                for call in batch:
                    call.done.release()


def _split(calls: list[Call]) -> Iterator[list[Call]]:
    batch: list[Call] = []
    size = 0
    for call in calls:
        if len(batch) == _BATCH_CALLS_MAX or size + len(call.text) > _BATCH_BYTES_MAX:
            yield batch
            batch, size = [], 0
        batch.append(call)
        size += len(call.text)
    yield batch


def _begin(batch: list[Call]) -> bool:
    try:
        submit(partial(_send, batch))
    except RuntimeError:  # No thread can be started.
        return False
    return True


def _send(batch: list[Call]) -> None:
    connections, node, traceparent = batch[0].destination
    body = b'{"calls":[%s]}' % b",".join(call.text for call in batch)
    within = max(max(call.until for call in batch) - now(), 0.001)
    outcomes: Sequence[Reply | Exception]
    try:
        outcomes = _replies(connections.exchange(node, "/v1/batch", body, within, traceparent), len(batch))
    except RecursionError:  # One call's answer must not fail the others.
        outcomes = [Reply(200, {}, is_left_out=True)] * len(batch)
    except Exception as error:
        outcomes = [error] * len(batch)
    for index, call in enumerate(batch):
        call.outcome = outcomes[index]
        call.done.release()


def _replies(whole: Reply, count: int) -> list[Reply]:
    if whole.status != 200:
        is_refused = 400 <= whole.status < 500 or whole.answer.get("definite") is True
        return [whole._replace(is_left_out=is_refused)] * count
    answers = whole.answer.get("answers")
    if not isinstance(answers, list) or len(answers) != count or not all(map(_is_answer, answers)):
        raise ValueError("the answer to a batch is not from a node")
    # Alone, only a problem has the member `status`.
    return [Reply(it.pop("status") if it["status"] < 400 else it["status"], it, whole.leader, it["reply"] == "too_large")
            for it in answers]


def _is_answer(value: object) -> bool:
    return isinstance(value, dict) and isinstance(value.get("status"), int) and "reply" in value
