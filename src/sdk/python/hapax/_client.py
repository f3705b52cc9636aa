"""Calls of the HTTP API, and work that runs once.

A call is sent with the same body until a node answers it, which does no second harm."""

import base64
import functools
import hashlib
import http.client
import os
import random
import time
import uuid
from collections import Counter
from collections.abc import Callable, Coroutine, Iterator
from datetime import datetime, timedelta
from typing import Any, overload
from urllib.parse import SplitResult, urlencode, urlsplit

from ._attempt import Attempt, Driver
from ._batch import Call, Destination, fits
from ._clock import now
from ._connections import Connections, NotConnected, Reply
from ._diagnosis import WRONG_PORT, describe, is_silence
from ._doubt import Doubt, is_due, of_row
from ._failover import Failure, Preference, Rounds, numbers_by_address
from ._first_sent import first_sent_members
from ._flows.attempts import attempt_of
from ._flows.databases import database_of, waiter
from ._flows.prune import prune
from ._forms import body_json
from ._http.rules import Rules, check_rules
from ._lazy import Finish, Layer, finish, needs_loop
from ._marking import Claimant, Marks, Sends
from ._options import Exceptions, Hook, check_work, recovery_of, take_options
from ._recover import Reconciled, Resolver
from ._request import request_of
from ._revisions import revision_members
from ._run import Executed, Run, T, with_base64
from ._scope import note_claim
from ._security import check
from ._text import holder_name, message
from ._trace import Source, choose, of_opentelemetry
from ._traits import BYTES
from ._turn import take_seat
from .errors import Answer, HapaxError, InDoubt, InFlight, LostLease, Mismatch, RevisionConflict, Spent, Superseded, Unavailable

_KINDS = {"in_flight": InFlight, "in_doubt": InDoubt, "mismatch": Mismatch, "spent": Spent, "too_old": Spent,
          "fenced": LostLease, "ended": Unavailable, "superseded": Superseded, "revision_conflict": RevisionConflict}
_BODY_BYTES = 1 << 20
_MIDDLEWARE_PATHS = "/v1/http/"  # Their bodies may be twice as large.
_NESTED = "`execute` is nested: this caller's work or open transaction holds the key, so it would wait for itself"
_ANSWER_S = 5.0  # After this, another node is asked.


class Client:
    """Runs work once per key. Threads can share it, and so can forked children."""

    def __init__(self, nodes: str | list[str] | None = None, *, tenant: str | None = None, timeout: float = 10.0,
                 security: str | None = None, open: bool = False, traceparent: Source | None = None) -> None:
        """`nodes`: addresses, a list or joined by commas; else those in HAPAX_NODES; else http://127.0.0.1:7431.
        `tenant`: whose keys; else that in HAPAX_TENANT; else "default".
        `timeout`: seconds for one call, beside what it waits for another caller. `security`: for https, the directory with
        this client's certificate or token; else that in HAPAX_SECURITY_DIR. `open`: talk to other machines without.
        `traceparent`: gives the W3C `traceparent` of the current span; else that of OpenTelemetry, if it is imported."""
        self._security = security or os.environ.get("HAPAX_SECURITY_DIR")
        self._connections, self._marks = Connections(self._security), Marks(timeout)
        nodes = nodes or os.environ.get("HAPAX_NODES") or "http://127.0.0.1:7431"
        self._nodes = [urlsplit(node.rstrip("/")) for node in (nodes.split(",") if isinstance(nodes, str) else nodes)]
        if not all(node.scheme in ("http", "https") and node.hostname for node in self._nodes):
            raise ValueError(f"not addresses such as http://127.0.0.1:7431: {nodes!r}")
        for node in self._nodes:
            check(node, self._security, open)
        self._tenant = tenant or os.environ.get("HAPAX_TENANT") or "default"
        self._timeout, self._preference = timeout, Preference(len(self._nodes))
        self._numbers = numbers_by_address(self._nodes)
        if traceparent is not None and not callable(traceparent):
            raise TypeError(f"traceparent must be a function without arguments, not {traceparent!r}")
        self._trace_source = traceparent or of_opentelemetry

    def close(self) -> None:
        """Waits at most `timeout` for the first release of each claim that was given up, and closes the idle connections."""
        self._marks.give_ups.drain(self._timeout)
        self._connections.close()

    @overload
    def execute(self, operation: str, key: str | bytes | uuid.UUID, request: Any, work: Callable[[Run], Coroutine[Any, Any, T]],
                **options: Any) -> Executed[T]: ...

    @overload
    def execute(self, operation: str, key: str | bytes | uuid.UUID, request: Any, work: Callable[[Run], T],
                **options: Any) -> Executed[T]: ...

    def execute(self, operation: str, key: str | bytes | uuid.UUID, request: Any, work: Callable[[Run], Any], *,
                wait_ms: int = 30_000, mark: bool = True, rejected: Exceptions = (), retryable: Exceptions = (),
                retention_ms: int | None = None, encode: Hook = None, decode: Hook = None,
                recover: Callable[[Doubt], Any] | None = None, recover_after: timedelta | None = None,
                queued_at: datetime | None = None, **claim: Any) -> Executed[Any]:
        """Runs `work` to its end, or returns what it returned before. Another `request` with the same key is a Mismatch.

        Exceptions in `rejected` are final, those in `retryable` release the key; others leave the record in doubt, or before
        the mark release it. `encode` makes what is stored of a result, and `decode` what every caller gets of that.
        `recover` looks up a key that has been in doubt for `recover_after`, like the function of `reconcile`.
        If the work writes in an open transaction of Django or SQLAlchemy, its success is recorded when that commits.
        `queued_at` is a broker's time of the message: if that is older than the memory, a key without a record is in doubt.
        With `repeat_within` the work is one call that gives `run.step_key` to its provider, and with `transaction` it is one
        transaction of that database, `run.db`. Either runs again after an unknown outcome, instead of leaving a doubt.
        `claim` holds more members of the HTTP API's claim, such as `lease_ms`, `fields` and `label`. With `revision` the key names
        an entity that only moves forwards (else Superseded), and with `expect` only from that revision (else RevisionConflict).
        `first_sent` is the time of the first attempt, the same for every retry; `first_sent_from="key"` takes it from the key."""

        def drive(run: Run) -> tuple[Any, list[Layer]]:
            value = work(run)
            if needs_loop(value):
                run._allow_await()
            return finish(value)

        check_work(work)
        options = dict(claim, wait_ms=wait_ms, mark=mark, rejected=rejected, retryable=retryable, retention_ms=retention_ms,
                       encode=encode, decode=decode, recover=recover, recover_after=recover_after,
                       queued_at=queued_at)
        return self._execute(attempt_of(self._tenant, operation, key, request, self._traced(options), work), Run, drive)

    def reconcile(self, operation: str, function: Callable[[Doubt], Any], after: timedelta, *, tenant: str | None = None,
                  encode: Hook = None, retention_ms: int | None = None, route: Rules | None = None) -> Reconciled:
        """Calls `function` for each key of the tenant, or of one below it, that has been in doubt for `after`.

        It returns the result, raises Reject or NothingHappened, or returns None if it does not know. For a key of a middleware
        the result is a `Response`, and `route` has options such as `keep_headers`. Raises HapaxError if the listing fails."""
        return self._reconcile(finish, operation, function, after, tenant, encode, retention_ms, route)

    def _reconcile(self, finish_lookup: Finish, operation: str, function: Callable[[Doubt], Any], after: timedelta,
                   tenant: str | None = None, encode: Hook = None, retention_ms: int | None = None,
                   route: Rules | None = None) -> Reconciled:
        if not isinstance(operation, str) or not operation:
            raise ValueError(f"operation must be a name, not {operation!r}")
        recovery = recovery_of(function, after, names=("function", "after"))
        options = take_options({"encode": encode, "retention_ms": retention_ms})
        resolver = Resolver(self.call, "reconcile", finish_lookup, encode, options.retention_ms, route=check_rules(route or {}))
        counts: Counter[str] = Counter()
        released = []
        for row in self.records(tenant=tenant or self._tenant, operation=operation, state="in_doubt"):
            if row.get("flow", {}).get("form") == "steps":  # A verdict on a flow names its step.
                counts["unknown"] += 1
                continue
            doubt = of_row(row)
            resolution = resolver.resolve(doubt, recovery.lookup)[0] if is_due(row, recovery.after) else "not_due"
            counts[resolution] += 1
            released += [doubt] * (resolution == "released")
        return Reconciled(**counts, released_keys=tuple(released))

    def _traced(self, members: dict[str, Any]) -> dict[str, Any]:
        """The members with their trace decided, for calls that other threads make."""
        return {**members, "traceparent": choose(members, self._trace_source)}

    def _execute(self, attempt: Attempt, kind: type[Run], drive: Driver, finish_lookup: Finish = finish) -> Executed[Any]:
        if repeated := attempt.repeat():
            return repeated
        try:
            held = self._claim(attempt, kind)
        except InDoubt as error:
            if not attempt.recover(self.call, error.answer, finish_lookup):
                raise
            held = self._claim(attempt, kind)
        return attempt.run(held, drive) if isinstance(held, Run) else attempt.replay(held)

    def _claim(self, attempt: Attempt, kind: type[Run]) -> Run | Answer:
        is_nested, options = attempt.is_nested, attempt.options
        attempt.before_claim()
        try:
            return self._acquire(dict(attempt.claim), now() + (0 if is_nested else options.wait_ms / 1000), options.mark, kind)
        except InFlight as error:
            if is_nested:
                raise InFlight({**error.answer, "detail": _NESTED}) from None
            raise

    def call(self, verb: str, operation: str, key: str | bytes, *, timeout: float = 0, **members: Any) -> Answer:
        """`claim`, `renew`, `complete`, `release`, `resolve`, `forget` or `get`, with the members of the HTTP API; `key`,
        `request`, `result` and `checkpoint` may be bytes. Raises HapaxError for every answer that means: stop."""
        body = {"tenant": self._tenant, "operation": operation, "key": key, **self._traced(members)}
        traceparent = body.pop("traceparent")
        sends = body.pop("_sends", None)
        if verb == "claim":
            note_claim()
            if "nonce" not in body:
                body["nonce"] = str(uuid.uuid4())
            body.setdefault("holder", holder_name())
            body.update(revision_members(body) | first_sent_members(body))
        if verb == "release" and body.get("reason") is not None:
            body["reason"] = message(body["reason"])
        if "request" in body:
            body["request"] = request_of(body["request"]).form
        if isinstance(body.get("request"), BYTES):
            body["fingerprint"] = hashlib.sha256(body.pop("request")).hexdigest()
        with_base64(body)
        hold = min(body.get("wait_ms") or 0, 60_000) / 1000
        return self._ask(f"/v1/{verb}", body_json(body), timeout or self._timeout, hold, traceparent, sends)

    def records(self, **query: Any) -> Iterator[Answer]:
        """All records, or those of an `operation` or in a `state` such as `in_doubt`. A `key` is a string, or bytes."""
        return self._pages("/v1/records", {"tenant": self._tenant, **query})

    def prune(self, database: Any) -> int:
        """Deletes the rows in `hapax_steps` whose flows ended longer ago than keys are remembered; returns their number."""
        return self._prune(finish, database)

    def _prune(self, finish_lazy: Finish, database: Any) -> int:
        return prune(self.call, database_of(database), waiter(finish_lazy))

    def _pages(self, path: str, query: Answer) -> Iterator[Answer]:
        page = Answer(next_page="")
        while "next_page" in page:
            page = self._ask(f"{path}?{urlencode(query)}", b"", self._timeout, traceparent=choose({}, self._trace_source))
            for row in page["rows"]:
                yield {**row, "key": base64.b64decode(row["key"]) if row["key_encoding"] == "base64" else row["key"]}
            query["page"] = page.get("next_page")

    def _acquire(self, claim: Answer, until: float, mark: bool, kind: type[Run]) -> Run | Answer:
        while True:
            claimant, run = Claimant(self.call, self._marks, claim, self._timeout), None
            try:
                answer = claimant.claim(until, mark)
                if answer["reply"] == "replayed":
                    return answer
                run = kind(self, claim, answer, claimant.sent)
                claimant.is_held, run._nonce = True, claimant.nonce
                run._begin(mark)
                return run
            except BaseException as error:
                if run is None:
                    raise
                run._release("the work did not begin", nothing_happened=True)
                if not isinstance(error, LostLease) or claimant.sent >= until:
                    raise
            finally:
                claimant.close()

    def _ask(self, path: str, body: bytes, timeout: float, hold: float = 0.0, traceparent: str | None = None,
             sends: Sends | None = None) -> Answer:
        is_middleware = path.startswith(_MIDDLEWARE_PATHS)
        if len(body) > (limit := _BODY_BYTES * (2 if is_middleware else 1)):
            raise HapaxError({"reply": "too_large", "definite": True, "detail": f"the request is over {limit >> 20} MiB"})
        is_outage = True  # No try has shown a mistake in the setup.
        until, pause, why = now() + timeout + hold, 0.0, "there was no time"
        final, sends = ("version",) if sends or path == "/v1/resolve" else (), sends or Sends()
        rounds, count = Rounds(self._preference), len(self._nodes)
        while (left := until - now()) > 0:
            node, failure = self._nodes[rounds.node], Failure.BUSY
            # In the first round each node gets its share of the time, so a silent one cannot use up all of it.
            patience = min(_ANSWER_S, timeout / count) if rounds.is_first_round else _ANSWER_S
            try:
                sends.unrefuted += 1
                status, answer, leader, is_left_out = self._send(node, path, body, left, hold, patience, traceparent)
                sends.answered(answer)
                if is_left_out:
                    continue
                if "reply" not in answer:
                    raise ValueError(f"status {status}, and not from a node: {WRONG_PORT}")
                if status not in (503, 504):
                    rounds.answered(self._numbers.get(leader.lower()) if leader else None)
                if status < 400 or answer["reply"] == "replayed":  # A refusal is replayed with a status that says: stop.
                    return answer
                if answer.get("field") == "gap" and answer.get("definite"):  # Only an operator can lift it.
                    raise Unavailable({**answer, "outage": False})
                if status not in (503, 504) or (answer["reply"] in final and answer.get("definite")):
                    raise _KINDS.get(answer["reply"], HapaxError)(answer)
                why = f"{node.netloc}: {answer.get('detail')}"
                is_outage &= answer["reply"] in ("unavailable", "deadline")
            except (OSError, ValueError, http.client.HTTPException) as raised:
                error = raised.reason if isinstance(raised, NotConnected) else raised
                sends.unrefuted -= isinstance(raised, NotConnected)
                failure = Failure.SILENT if isinstance(error, TimeoutError) else Failure.BROKEN
                if is_outage or not is_silence(error):  # A later timeout or reset must not hide a mistake.
                    why = f"{node.netloc}: {describe(error)}"
                is_outage &= is_silence(error)
            rounds.failed(failure)
            if failure is Failure.SILENT and rounds.is_first_round:
                until += hold  # The next node may hold the call for as long again.
            # What failed first may have been a connection that the node had closed: no pause then.
            time.sleep(min(pause * random.uniform(0.5, 1.0), max(until - now(), 0.0)))
            pause = min(pause * 2 or 0.05, 1.0)
        raise Unavailable({"reply": "unavailable", "detail": f"no node answered in time: {why}", "outage": is_outage})

    def _send(self, node: SplitResult, path: str, body: bytes, left: float, hold: float, patience: float,
              traceparent: str | None) -> Reply:
        """One try. Only the first try of a call from an event loop has a seat, and so can go in a batch."""
        until = now() + min(left, hold + patience)
        if seat := take_seat():
            if hold or not fits(path, body):
                seat.leave()
            # A batch is as slow as its slowest call: half of the time is kept for a try alone.
            elif reply := seat.send(Call(Destination(self._connections, node, traceparent), path, body, min(left / 2, patience))):
                return reply
        return self._connections.exchange(node, path, body, max(until - now(), 0.001), traceparent)


@functools.cache
def shared_client() -> Client:
    """The client of decorators and middleware that are given none."""
    return Client()
