"""A held claim: its lease, its mark and its end.

A lease counts from the first sending of the call that gave it. A thread renews it at each third, and reports it as lost at nine
tenths. How the work ended is sent until a node takes it, for an hour if need be: else the next caller might run it again."""

import base64
import json
import logging
import os
import threading
from collections.abc import Callable, Generator, Sequence
from concurrent.futures import Future
from contextlib import nullcontext
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from itertools import count
from typing import Any, Generic, TypeVar

from ._clock import now
from ._forms import BadValueError, loaded, result_json
from ._options import Exceptions, Hook
from ._renewers import start_renewing
from ._result import members_of
from ._revisions import read_revision
from ._traits import BYTES
from .errors import Answer, HapaxError, InDoubt, InFlight, LostLease, Unavailable, Unrecorded

T = TypeVar("T")
_log = logging.getLogger("hapax")
OFFERED_S = 3600.0
_CLOCK_CHECK_INTERVAL_S = 1.0  # A thread's wait does not count the time in which the machine was suspended.


@dataclass(frozen=True)
class Executed(Generic[T]):
    """What the work returned, the same for every caller; whether an earlier run did; the last answer."""

    value: T
    replayed: bool
    answer: Answer


def unpack(answer: Answer, name: str, is_json: bool) -> Any:
    """The member `name` as it was sent: a JSON value, or bytes."""
    encoding = answer.get(name + "_encoding")
    if encoding not in ("utf-8", "base64"):
        return loaded(answer.get(name))
    data = base64.b64decode(answer[name]) if encoding == "base64" else answer[name].encode()
    return json.loads(data) if is_json else data


def with_base64(members: Answer) -> Answer:
    """The members of a call, with their bytes as JSON has them."""
    for name in ("key", "result", "checkpoint"):
        if isinstance(value := members.get(name), BYTES):
            members[name], members[name + "_encoding"] = base64.b64encode(bytes(value)).decode(), "base64"
    return members


def spawn(function: Callable[..., T], *args: Any, **kwargs: Any) -> Future[T]:
    """Runs it in a thread of its own, which does not keep the process alive. It cannot be cancelled."""
    future: Future[T] = Future()
    future.set_running_or_notify_cancel()

    def run() -> None:
        try:
            future.set_result(function(*args, **kwargs))
        except BaseException as error:
            future.set_exception(error)

    threading.Thread(target=run, name="hapax", daemon=True).start()
    return future


class _Done:
    """What `mark` and `checkpoint` return to a coroutine, which may await it or not: they have finished either way."""

    def __await__(self) -> Generator[None, None, None]:
        yield from ()


class Run:
    """What work is given: its hold on the claim.

    `token` rises with each grant of this key: whatever the work writes to can refuse a lower one than it has seen. `attempt`
    counts from 1. With `prior_mark` an earlier attempt may have had its effect: look before doing it again.
    `last_checkpoint` is where an earlier attempt got to. `revision` is that of the claim, and `previous` the highest one that has
    succeeded; each is None if there is none. `step_key` is the key for a provider: the same for each attempt, and in a `Doubt`.

    In a flow it has the steps. `started` is when the flow was first granted, and `caller` is that of its request, if it has taken
    the request's key. With the option `transaction`, `db` is the transaction."""

    db: Any = None
    caller: str | None = None
    _journal: Any = None
    _nonce: str | None = None

    def __init__(self, client: Any, claim: Answer, grant: Answer, sent: float) -> None:
        self.token, self.attempt, self.prior_mark = int(grant["token"]), int(grant["attempt"]), bool(grant["prior_mark"])
        self.last_checkpoint = unpack(grant, "checkpoint", is_json=True)
        self.revision, self.previous = read_revision(claim, "revision"), read_revision(grant, "previous")
        self._client, self._claim, self._process, self._over = client, claim, os.getpid(), threading.Event()
        self.tenant: str = claim["tenant"] or "default"
        self.step_key: str = grant["step_key"]
        self._grant = grant
        # The grant of a one-step form has begun its step.
        self._marked = "yes" if grant.get("marked") or claim.get("transaction") or claim.get("repeat_within_ms") else "no"
        self._seq, self._order, self._act_until = count(1), threading.RLock(), 0.0
        self._done: Any = None
        self._extend(sent, grant)

    @property
    def is_lost(self) -> bool:
        """Whether the work must stop."""
        return self._over.is_set() or self._process != os.getpid() or (self.token != 0 and now() >= self._act_until)

    @property
    def started(self) -> datetime:
        return datetime.fromtimestamp(self._in_flow()._run._grant["flow"]["started_ms"] / 1000, UTC)

    def step(self, name: str, work: Callable[[str], T], *, repeat_within: timedelta | str | None = None,
             lookup: Callable[[str], Any] | None = None, after: timedelta | str | None = None, rejected: Exceptions = (),
             retryable: Exceptions = (), returns: Any = None, encode: Hook = None, decode: Hook = None) -> T:
        """Calls `work` with the step's key, or returns what it returned before. Raises Rejected or TryAgain.

        After an unknown outcome it runs again for `repeat_within`, in which the provider takes the key without a second effect.
        `lookup` asks the provider about the key once `after` has passed, like `recover`. With neither, it is then in doubt."""
        return self._pass("step", name, work, repeat_within=repeat_within, lookup=lookup, after=after, rejected=rejected,  # type: ignore[no-any-return]
                          retryable=retryable, returns=returns, encode=encode, decode=decode)

    def transaction(self, name: str, database: Any, work: Callable[[Any], T], *, rejected: Exceptions = (), returns: Any = None,
                    encode: Hook = None, decode: Hook = None) -> T:
        """Calls `work` within a transaction that commits once, or returns what it returned before. Raises Rejected or TryAgain.

        `database` is a sessionmaker or an engine of SQLAlchemy, a connection of Django, or a connection or a pool of psycopg."""
        return self._pass("transaction", name, work, database=database, rejected=rejected, returns=returns,  # type: ignore[no-any-return]
                          encode=encode, decode=decode)

    def read(self, name: str, work: Callable[[], T], *, returns: Any = None, encode: Hook = None, decode: Hook = None) -> T:
        """Calls `work`, which has no effect, and gives later attempts the same value: a price, the time, a random id."""
        return self._pass("read", name, work, returns=returns, encode=encode, decode=decode)  # type: ignore[no-any-return]

    def _pass(self, *step: Any, **options: Any) -> Any:
        return self._in_flow().prepare(*step, **options)()

    def _in_flow(self) -> Any:
        if self._journal is None:
            raise TypeError("only a flow has steps: decorate the function with hapax.flow")
        return self._journal

    def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until the work must stop or has ended, at most `timeout` seconds."""
        return self._over.wait(timeout)

    def checkpoint(self, point: Any) -> None:
        """Keeps a JSON value, at most 4 KiB, from which a next attempt can go on. Raises LostLease."""
        self._renew(checkpoint=result_json(point))
        return self._done  # type: ignore[no-any-return]

    def mark(self) -> None:
        """From here on the effect may have happened; for `execute(..., mark=False)`. Raises LostLease."""
        if self._journal:
            raise TypeError("a flow has no mark: put each effect into a step")
        self._marked = "yes" if self._marked == "yes" else "asked"
        self._renew(mark=True)
        self._marked = "yes"
        return self._done  # type: ignore[no-any-return]

    def _allow_await(self) -> None:
        self._done = _Done()

    def _extend(self, sent: float, answer: Answer) -> None:
        self._act_until = max(self._act_until, sent + answer["lease_left_ms"] * 0.0009)
        self._beat_at = sent + answer["lease_left_ms"] / 3000

    def _call(self, verb: str, **members: Any) -> Any:
        if self._process != os.getpid():
            raise LostLease({"reply": "fenced", "detail": "the claim belongs to the parent process"})
        if self._journal and verb in ("complete", "release"):
            verb, members = "step", {"timeout": members.pop("timeout", 0), **self._journal.members(verb, with_base64(members))}
        names = ("tenant", "operation", "key", "key_encoding", "traceparent")
        of_claim = {name: self._claim[name] for name in names if name in self._claim}
        return self._client.call(verb, **of_claim, token=str(self.token), **members)

    def _renew(self, timeout: float = 0, **members: Any) -> None:
        if self.token == 0:  # Under the policy modes `observe` and `off` there is no claim.
            return
        # Marks and checkpoints go one after the other: a node takes none that arrives after a higher `seq`.
        with self._order if members and self._process == os.getpid() else nullcontext():
            sent, seq = now(), next(self._seq) if members else 0
            try:
                answer = self._call("renew", timeout=timeout, lease_ms=self._claim.get("lease_ms"), seq=seq, **members)
            except LostLease:
                self._over.set()
                raise
        self._extend(sent, answer)
        if "mark" in members and not answer["marked"]:
            raise HapaxError({**answer, "reply": "conflict", "detail": "the mark is not set: a higher `seq` was there before"})
        if self.is_lost:
            raise LostLease({"reply": "fenced", "detail": "the lease is over"})

    def _begin(self, mark: bool) -> None:
        if mark and self._marked != "yes":
            Run.mark(self)
        elif now() >= self._beat_at:
            self._renew()
        if self.token:
            start_renewing(self._beat, self._beat_at - now(), self._over)

    def _beat(self) -> None:
        while not self._over.wait(min(max(self._beat_at - now(), 0.05), _CLOCK_CHECK_INTERVAL_S)) and not self.is_lost:
            if now() < self._beat_at:
                continue
            try:
                self._renew(self._act_until - now())  # Moves the lease, and neither mark nor checkpoint.
            except Exception as error:
                if not isinstance(error, LostLease):
                    _log.warning("a lease of %s is not renewed: %s", self._claim["operation"], error)
        self._over.set()

    def _end(self, verb: str, timeout: float = 0, **members: Any) -> Any:
        try:
            return self._call(verb, timeout=timeout, **members) if self.token else {"reply": "ignored"}
        except BaseException as error:
            if timeout:
                _log.warning("the end of %s is never recorded: %s", self._claim["operation"], error)
            elif isinstance(error, Unavailable) or not isinstance(error, (HapaxError, BadValueError)):
                spawn(self._end, verb, OFFERED_S, **members)
            raise

    def _release(self, why: str, nothing_happened: bool = False) -> None:
        """Ends the claim without a result. Where it is not known whether the mark is kept, that shows when the lease ends."""
        if nothing_happened or self._marked != "asked":
            try:
                self._end("release", reason=why, unknown=self._marked == "yes" and not nothing_happened)
            except HapaxError as error:
                _log.warning("the end of %s is not recorded: %s", self._claim["operation"], error)

    def _complete(self, outcome: str, form: Any, retention_ms: int | None, headers: Sequence[tuple[str, str]] = (),
                  value: Any = None, keep: bool = True, **more: Any) -> Answer:
        """Stores `form`: JSON types or text, bytes or NO_FORM. If that fails, the exception has `value`."""
        kept = members_of(form, headers, keep)
        keep = "result" in kept
        try:
            answer: Answer = self._end("complete", outcome=outcome, retention_ms=retention_ms, **kept, **more)
            return answer
        except BadValueError:  # Nested just too deeply to fit into the body.
            if not keep:
                raise
            return self._complete(outcome, form, retention_ms, headers, value, keep=False, **more)
        except HapaxError as error:
            if isinstance(error, (InFlight, InDoubt)):  # A flow cannot end yet.
                raise
            if self._journal and error.reply == "fenced":
                raise InFlight({"reply": "in_flight", "detail": "another attempt has taken the flow over"}) from error
            if error.reply == "too_large" and keep:  # The policy keeps less.
                return self._complete(outcome, form, retention_ms, headers, value, keep=False, **more)
            if error.reply not in ("fenced", "conflict", "unavailable"):
                self._release("its outcome was refused")
            raise (LostLease if error.reply == "fenced" else Unrecorded)(error.answer, value) from error
