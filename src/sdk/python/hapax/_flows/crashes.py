"""Lets a flow crash at each of its places in turn, for an application's tests."""

import asyncio
import contextlib
import inspect
import itertools
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from .._lazy import finish_on
from ..errors import Answer, InDoubt, InFlight, Rejected
from . import crash_points
from .decorator import Flow
from .worker import client_of, flow_of, resume


@dataclass(frozen=True)
class Crash:
    """One crash. `step_in_doubt` names the plain step that would have needed an operator; the test has given the true verdict."""

    place: str
    step_in_doubt: str | None


class _Plan:
    """Crashes at the place with this number. Those before the first effect do not count, since no worker would run the flow."""

    def __init__(self, flow: Flow, number: int) -> None:
        self._operation, self._left = flow.operation, number
        self.claim: Answer = {}
        self.place: str | None = None
        self.ends: dict[str, Answer | None] = {}

    def note_attempt(self, claim: Answer) -> None:
        if claim["operation"] == self._operation and not self.place:
            self.claim = claim

    def note_step(self, name: str, end: Answer | None) -> None:
        self.ends[name] = end

    def reach(self, place: str) -> None:
        if self.claim and self.ends and not self.place:
            self._left -= 1
            if self._left < 0:
                self.place = place
                raise crash_points.Crashed(place)


def crash_everywhere(flow: Callable[..., Any], call: Callable[[], Any], check: Callable[[Crash], Any]) -> list[Crash]:
    """Runs a flow once for each place at which it can crash, finishes it as a worker would, and calls `check`.

    `call` starts it with a new key each time, itself or through a request. `check` asserts that each effect has happened once.
    Both may be async. An effect between steps happens twice, so the check fails; its exception then names the place."""
    subject, crashes = flow_of(flow), []
    with _event_loop() as loop:
        for number in itertools.count():
            plan = crash_points.plan = _Plan(subject, number)
            try:
                with contextlib.suppress(InFlight, Rejected):
                    _run(call, loop)
                if not plan.claim:
                    raise AssertionError(f"`call` has not run the flow {subject.operation}: give it a new key each time")
                if not plan.place:
                    break
                crashes.append(_finish(subject, plan, loop))
                _run(check, loop, crashes[-1])
            except Exception as error:
                error.add_note(f"after a crash {plan.place}" if plan.place else "without a crash")
                raise
            finally:
                crash_points.plan = None
    return crashes


def _finish(flow: Flow, plan: _Plan, loop: asyncio.AbstractEventLoop) -> Crash:
    client, claim = client_of(flow), plan.claim
    of_record = {"operation": claim["operation"], "key": claim["key"], "tenant": claim["tenant"]}

    # This ends the claim as a lapse would.
    client.call("release", **of_record, token=claim["token"], reason="the test has let it crash")
    request = {name: claim[name] for name in ("request", "fields", "fingerprint") if name in claim}
    record = client.call("get", **of_record, **request)

    if step := record["flow"].get("step_in_doubt"):
        end = plan.ends[step]
        verdict = {"verdict": "complete", **end} if end and "outcome" in end else {"verdict": "release"}
        client.call("resolve", **of_record, token=claim["token"], step=step, reason="the test knows", **verdict)
    try:
        resume(flow, {**record, **of_record}, loop)
    except Rejected:
        pass
    except (InFlight, InDoubt) as error:
        raise AssertionError(f"a worker could not finish the flow: {error}") from error
    return Crash(plan.place or "", step)


def _run(function: Callable[..., Any], loop: asyncio.AbstractEventLoop, *arguments: Any) -> None:
    if inspect.isawaitable(value := function(*arguments)):
        finish_on(loop, value)


@contextlib.contextmanager
def _event_loop() -> Iterator[asyncio.AbstractEventLoop]:
    """One for all runs, since the connections of an asynchronous driver belong to their loop."""
    with contextlib.closing(asyncio.new_event_loop()) as loop:
        thread = threading.Thread(target=loop.run_forever, name="hapax-test", daemon=True)
        thread.start()
        try:
            yield loop
        finally:
            loop.call_soon_threadsafe(loop.stop)
            thread.join()
