"""A key in doubt, as `recover` and the function of `reconcile` get it."""

import base64
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

from ._revisions import read_revision
from ._run import unpack
from .errors import Answer


@dataclass(frozen=True)
class Doubt:
    """An attempt that may have had its effect. `since` is when that became unknown, in log time.

    Only `recover` gets `checkpoint`. Only `reconcile` gives `label`, `value` and `release_reason`.
    `revision` is None for a plain key. `step_key` is the one that the work got for its provider."""

    tenant: str
    operation: str
    key: str | bytes
    token: int
    attempt: int
    since: datetime
    checkpoint: Any = None
    label: str | None = None
    value: str | None = None
    release_reason: str | None = None
    revision: int | None = None
    step_key: str = ""


def of_answer(claim: Answer, answer: Answer) -> Doubt:
    """The doubt that a claim has met."""
    try:
        checkpoint = unpack(answer, "checkpoint", is_json=True) if answer.get("checkpoint") else None
    except ValueError:  # Another client's checkpoint need not be JSON.
        checkpoint = unpack(answer, "checkpoint", is_json=False)
    revision = read_revision(answer, "revision")
    return Doubt(claim["tenant"] or "default", claim["operation"], key_of(claim), *_attempt(answer), checkpoint, revision=revision,
                 step_key=answer["step_key"])


def of_row(row: Answer) -> Doubt:
    """The doubt in a row of `Client.records`."""
    details: Answer = {name: row.get(name) for name in ("label", "value", "release_reason", "step_key")}
    details["revision"] = read_revision(row.get("revisions") or {}, "last")
    return Doubt(row["tenant"], row["operation"], row["key"], *_attempt(row), **details)


def key_of(members: Answer) -> str | bytes:
    """The member `key`, decoded."""
    key: str | bytes = members["key"]
    return base64.b64decode(key) if members.get("key_encoding") == "base64" and isinstance(key, str) else key


def is_due(answer: Answer, after: timedelta) -> bool:
    """Whether an answer or a row has been in doubt for so long. Only log time counts: without it, nothing is due."""
    time_ms = answer.get("witness", answer).get("time_ms")
    return time_ms is not None and timedelta(milliseconds=time_ms - answer["since_ms"]) >= after


def _attempt(answer: Answer) -> tuple[int, int, datetime]:
    return int(answer["token"]), answer["attempt"], datetime.fromtimestamp(answer["since_ms"] / 1000, UTC)
