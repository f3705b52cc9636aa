"""One attempt's conversation with the node about the steps of its flow.

The node holds the rules. This side counts the steps that it has passed, and carries the end of each to the next call. An end that
it does not know is left out, and the node then stops the flow."""

import asyncio
import contextlib
import dataclasses
import inspect
import threading
from collections.abc import Callable, Generator, Iterator
from concurrent.futures import Future
from datetime import timedelta
from functools import partial
from typing import Any, Final

from .._clock import now
from .._forms import BadValueError
from .._hints import result_hint
from .._http import native
from .._lazy import Finish, Layer, discard, needs_loop
from .._options import ExceptionFilter, Exceptions, Hook, accepts, duration_ms
from .._recover import Found
from .._run import OFFERED_S, Run, spawn
from .._scope import Scope
from .._text import message
from .._transactions.writes import Writes
from ..errors import Answer, HapaxError, InDoubt, InFlight, LostLease, Mismatch, Unavailable
from . import crash_points
from .databases import Database, database_of, refuse_open_transaction, waiter
from .ends import Codec, End, class_named, nothing_happened
from .rows import BrokenRowError, Once, Row

_NOT_BEGUN: Final = nothing_happened("its attempt has stopped before it")


@dataclasses.dataclass(frozen=True)
class Step:
    """A checked step. `begin` has the members for the node."""

    begin: Answer
    work: Callable[..., Any]
    codec: Codec
    lookup: Callable[[str], Any] | None = None
    database: Database | None = None


@dataclasses.dataclass
class _Running:
    """A step of an asynchronous flow, which notes whether the function has awaited it."""

    name: str
    future: Future[Any]
    on_cancel: Callable[[], None]
    is_awaited: bool = False

    def __await__(self) -> Generator[Any, None, Any]:
        self.is_awaited = True
        try:
            return (yield from asyncio.wrap_future(self.future).__await__())
        except asyncio.CancelledError:
            self.on_cancel()
            raise


class Journal:
    """Its methods block. `finish` runs a lazy value to its end; in an asynchronous flow, on the event loop."""

    def __init__(self, run: Run, function: Callable[..., Any], finish: Finish, is_async: bool) -> None:
        self._run, self._function, self._finish, self._is_async = run, function, finish, is_async
        self._position = 0
        self._end: End | None = None
        self._turn = threading.Lock()
        self._watched: list[_Running] = []
        #: To be stored with the first step.
        self.arguments: Any = None
        #: Whether the worker that runs it is stopping.
        self.is_stopping: Callable[[], bool] = bool
        #: Why this attempt cannot go on. Each further step raises it again.
        self.stop: BaseException | None = None
        #: Whether the same code would stop here again.
        self.is_blocked = False
        #: Why the outcome of the last step is unknown.
        self.cause: str | None = None

    def prepare(self, kind: str, name: str, work: Callable[..., Any], *, database: Any = None,
                repeat_within: timedelta | str | None = None, lookup: Callable[[str], Any] | None = None,
                after: timedelta | str | None = None, rejected: Exceptions = (), retryable: Exceptions = (), returns: Any = None,
                encode: Hook = None, decode: Hook = None) -> Callable[[], Any]:
        """Checks a step, and takes its turn. Returns the function that runs it, which the caller must call."""
        with self._blocking():
            if not isinstance(name, str) or not callable(work) or not accepts(work, () if kind == "read" else (None,), {}):
                takes = {"read": "no argument", "step": "the step's key", "transaction": "the transaction"}[kind]
                raise BadValueError(f"a {kind} needs a name, and a function of {takes}")
            if (lookup is None) != (after is None) or (lookup and not accepts(lookup, (None,), {})):
                raise BadValueError("lookup is a function of the step's key, and goes with after: when a call can no longer arrive")
            refuse_open_transaction()

            after_ms = duration_ms("after", after)
            begin = {"name": name, "kind": kind, "repeat_within_ms": duration_ms("repeat_within", repeat_within),
                     "lookup_after_ms": 0 if after_ms and crash_points.plan else after_ms}

            def hint(layers: Any, tag: Any) -> Any:
                stated = result_hint(work, layers) if returns is None else returns
                return class_named(tag, self._function) if stated is Any else stated

            filters = ExceptionFilter("rejected", rejected), ExceptionFilter("retryable", retryable)
            codec = Codec(name, *filters, encode, decode, hint)
            step = Step(begin, work, codec, lookup, database_of(database) if kind == "transaction" else None)
            if step.database and step.database.is_async and not self._is_async:
                raise BadValueError("an asynchronous database needs a flow that is declared async")
            if not self._turn.acquire(blocking=False):
                raise RuntimeError(f"the step {name} began while another was running: steps run one after another, so await each")
            try:
                self._refuse_unseen_failure()
            except RuntimeError:
                self._turn.release()
                raise
        return partial(self._take_turn, step)

    def watch(self, name: str, future: Future[Any]) -> _Running:
        """The awaitable of a step that has begun."""
        self._watched.append(_Running(name, future, self._abandon_step))
        return self._watched[-1]

    def stored_arguments(self) -> Any:
        return self._run._call("step", position=0).get("arguments")

    def close(self) -> None:
        """Waits for a step that is still running, and lets no other begin."""
        if is_running := not self._turn.acquire(blocking=False):
            self._turn.acquire()
        with contextlib.suppress(BaseException), self._blocking():
            self._refuse_unseen_failure()
            if self._watched and not self._watched[-1].is_awaited:
                raise RuntimeError(f"nothing has awaited the step {self._watched[-1].name}")
        if is_running:
            self._abandon_step()

    def _abandon_step(self) -> None:
        """The step goes on, so the function must not act as if it had failed (F7). The next attempt gets its end."""
        self.stop = self.stop or _unfinished("it has stopped waiting for a step")

    def _refuse_unseen_failure(self) -> None:
        """Going on would count as the function's choice to do without that step (F8). The caller has the turn."""
        if (last := self._watched and self._watched[-1]) and not last.is_awaited and last.future.exception():
            raise RuntimeError(f"the step {last.name} has failed, and nothing has awaited it")

    def members(self, verb: str, members: Answer) -> Answer:
        """The body of `step` that stands for `complete` or `release`."""
        if verb == "release":
            members = {"reason": members["reason"], "blocked": self.is_blocked}
        return {"position": self._position, "ended": self._end, verb: members}

    @contextlib.contextmanager
    def _blocking(self) -> Iterator[None]:
        """A mistake in the code stops the attempt, also if the function catches it."""
        if self.stop:
            raise self.stop
        try:
            yield
        except Exception as error:
            self.stop, self.is_blocked = error, True
            raise

    def _take_turn(self, step: Step) -> Any:
        try:
            return self._pass(step)
        except crash_points.Crashed as crash:
            self.stop = crash
            raise
        finally:
            self._turn.release()

    def _pass(self, step: Step) -> Any:
        answer = self._begin(step.begin)
        if answer["action"] == "look_up":
            found = self._look_up(step, answer["step_key"])
            if found and "outcome" in found:
                self._position += 1
                return self._value(step, found)
            answer = self._begin({**step.begin, "looked_up": "nothing" if found else "unknown"})

        self._position += 1
        if answer["action"] != "run":
            with self._blocking() if answer.get("outcome") == "success" else contextlib.nullcontext():
                return step.codec.value(nothing_happened(answer["reason"]) if answer["action"] == "fail" else answer)

        if self._run.is_lost:
            self._end, self.stop = _NOT_BEGUN, _unfinished("its lease has ended")
            raise self.stop
        return self._value(step, *self._do(step, answer["step_key"]))

    def _begin(self, begin: Answer) -> Answer:
        if self.is_stopping():
            self.stop = _unfinished("its worker has stopped")
            raise self.stop

        members = {"position": self._position, "ended": self._end, "begin": {**begin, "arguments": self.arguments}}
        crash_points.reach(f"before {begin['name']} is recorded as begun")
        try:
            answer: Answer = self._run._call("step", timeout=max(self._run._act_until - now(), 1.0), **members)
        except (InFlight, InDoubt) as error:
            self.stop = error
            raise
        except (LostLease, Unavailable) as error:
            if isinstance(error, Unavailable):
                spawn(self._take_back, members)
            self.stop = _unfinished(str(error))
            raise self.stop from error
        except (HapaxError, BadValueError) as error:
            self.stop, self.is_blocked = error, True
            raise
        self._end = self.arguments = self.cause = None
        return answer

    def _take_back(self, members: Answer) -> None:
        """The node may have recorded a begin whose answer never came. Unless it hears that nothing ran, that is a doubt."""
        with contextlib.suppress(InFlight, InDoubt):
            self._run._call("step", timeout=OFFERED_S, **members)
        release = {"reason": "no node has answered in time"}
        self._run._call("step", timeout=OFFERED_S, position=members["position"] + 1, ended=_NOT_BEGUN, release=release)

    def _do(self, step: Step, key: str) -> tuple[End, BaseException | None]:
        """Raises the step's own exception if its outcome is unknown."""
        name, scope = step.begin["name"], Writes()
        if crash_points.plan and step.begin["kind"] != "read":
            crash_points.plan.note_step(name, None)
        crash_points.reach(f"before {name}")
        try:
            with scope.entered():
                if step.database:
                    return self._transact(step, step.database, key, scope)
                success = step.codec.success(*self._invoke(step.work, *([] if step.begin["kind"] == "read" else [key])))
        except Exception as error:
            end = None if step.database else step.codec.failure(error, scope)
            if end is None and step.begin["kind"] == "read":
                end = nothing_happened(f"it raised {type(error).__name__}")
            if end is None:
                self.cause = f"the step {name} raised {type(error).__name__}"
                raise
            return end, error
        finally:
            scope.is_working = False

        if scope.is_pending:  # Its outcome is unknown, and stays so.
            with self._blocking():
                raise RuntimeError(f"a rollback could undo what the step {name} has written: use run.transaction, or commit in it")
        return success, None

    def _transact(self, step: Step, database: Database, key: str, scope: Writes) -> tuple[End, BaseException | None]:
        def work(handle: Any) -> End:
            if database.is_async:
                return step.codec.success(*self._invoke(step.work, handle))
            if needs_loop(value := step.work(handle)):  # It would run in another thread, outside the transaction.
                discard(value)
                raise BadValueError("asynchronous work needs an asynchronous database")
            return step.codec.success(*self._finish(value))

        row = Row.of(key, self._run._claim, self._run._grant)
        once = Once(database, waiter(self._finish), row, work, step.codec.failure, scope)
        try:
            return once.run(), once.cause
        except (Mismatch, BrokenRowError) as error:
            self.stop, self.is_blocked = error, True
            raise

    def _look_up(self, step: Step, key: str) -> End | None:
        """None if the lookup cannot tell. An empty result is how many searches say "not found", so it proves nothing."""
        scope = Scope()
        try:
            with scope.entered():
                found, layers = self._invoke(step.lookup or bool, key)
            if not found or isinstance(found, (BaseException, type)) or native.is_failed_call(found):
                return None
            return step.codec.success(found.value if isinstance(found, Found) else found, layers)
        except Exception as error:
            # Only the lookup's own word counts: its client's exceptions are about the lookup, not about the step.
            stated = dataclasses.replace(step.codec, rejected=ExceptionFilter("", None), retryable=ExceptionFilter("", None))
            self.cause = f"the lookup of {step.begin['name']} raised {type(error).__name__}"
            return stated.failure(error, scope)

    def _value(self, step: Step, end: End, cause: BaseException | None = None) -> Any:
        self._end = end
        if crash_points.plan and step.begin["kind"] != "read":
            crash_points.plan.note_step(step.begin["name"], end)
        crash_points.reach(f"after {step.begin['name']}")

        if "nothing_happened" in end:
            self.cause = f"the step {step.begin['name']} has failed: {message(end['nothing_happened'], 400)}"
        if "result_omitted" in end:
            self.stop = _unfinished(f"the result of {step.begin['name']} cannot be stored")
            raise self.stop
        return step.codec.value(end, cause)

    def _invoke(self, function: Callable[..., Any], *arguments: Any) -> tuple[Any, list[Layer]]:
        if not self._is_async:
            return self._finish(function(*arguments))

        async def on_loop() -> Any:
            value = function(*arguments)
            return await value if inspect.isawaitable(value) else value

        value, layers = self._finish(on_loop())
        return value, layers[1:]


def _unfinished(why: str) -> InFlight:
    stopped = {"cause": why, "blocked": False}
    return InFlight({"reply": "in_flight", "detail": f"the flow is unfinished: {why}", "unfinished": stopped})
