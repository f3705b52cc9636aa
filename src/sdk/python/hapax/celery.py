"""`idempotent` for Celery tasks: a delivery that cannot be decided yet goes back to the broker, and frees its worker."""

import functools
import inspect
import logging
import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any, Final, NoReturn, cast

import celery
from celery import Task, current_task
from celery.exceptions import Ignore, Reject, Retry, SoftTimeLimitExceeded, TaskPredicate
from celery.signals import before_task_publish, task_failure
from kombu import Exchange, Queue
from kombu.exceptions import EncodeError

from ._aio import AsyncClient
from ._attempt import left_doubt
from ._decorator import idempotent
from ._revisions import check_revision
from ._typing import Decorator
from .errors import HapaxError, InDoubt, InFlight, LostLease, Superseded, TryAgain, Unavailable, Unrecorded, _has_unknown_member

__all__ = ["idempotent_task"]

_log = logging.getLogger("hapax")
#: The node's refusals of the call itself. Time or an operator can lift any other, such as `quota` or `forbidden`.
_FINAL_REPLIES: Final = ("invalid", "too_large", "too_late")
#: A worker holds a postponed message unacknowledged, which RabbitMQ allows for 30 minutes.
_DOUBT_BACKOFF_S_MAX: Final = 600.0
#: What makes the broker deliver a task again after a crash or its hard time limit.
_REDELIVERY: Final = {"acks_late": True, "reject_on_worker_lost": True, "acks_on_timeout": False}
_PARK_BACKOFF_S: Final = 5.0
_DOUBTS_HEADER: Final = "hapax_doubts"
_QUEUED_AT_HEADER: Final = "hapax_queued_at"

_task_names: set[str] = set()


def idempotent_task(operation: str, *, key: Callable[..., Any], request: Callable[..., Any] | None = None,
                    poll_interval: timedelta = timedelta(seconds=5), **options: Any) -> Decorator:
    """Runs a task once per key. It goes below `@app.task`, turns on `acks_late`, and takes the options of `hapax.idempotent`.

    While another worker holds the key, or the cluster refuses it for now, the task comes again after `poll_interval`. While its
    key is in doubt, that pause doubles. After NothingHappened it is retried within `max_retries`.
    With `revision`, it fails with Superseded without any retry. A task that fails without its work being over is copied to a queue
    beside its own, such as `celery.parked-for-review`."""
    if not isinstance(poll_interval, timedelta) or poll_interval <= timedelta(0):
        raise ValueError(f"poll_interval must be a positive timedelta, not {poll_interval!r}")
    pause = poll_interval.total_seconds()

    def wrap(function: Callable[..., Any]) -> Callable[..., Any]:
        if inspect.iscoroutinefunction(function) or isinstance(options.get("client"), AsyncClient):
            raise TypeError("Celery awaits nothing: use a plain function and hapax.Client")
        defaults: dict[str, Any] = {"wait_ms": 0, "queued_at": lambda *_, **__: _queued_at(function)}
        once = idempotent(operation, key=key, request=request, **{**defaults, **options})(function)

        @functools.wraps(once)
        def run(*args: Any, **kwargs: Any) -> Any:
            doubts: list[BaseException] = []
            entered = left_doubt.set(doubts)
            try:
                return once(*args, **kwargs)
            except Exception as error:
                task = current_task
                if not _is_delivery(task, function) or isinstance(error, TaskPredicate):  # Such a task has decided what comes next.
                    raise

                # Nothing else is left to run the work if an operator releases the key, so `max_retries` must not end a doubt.
                has_left_doubt = any(it is error or it is error.__cause__ for it in doubts)
                is_unconfirmed = isinstance(error, Unrecorded) and error.reply != "unrecorded"
                if has_left_doubt or is_unconfirmed or isinstance(error, SoftTimeLimitExceeded):
                    _log.warning("%s may have had its effect, and comes again until that is settled", task.name, exc_info=error)
                    _await_verdict(task, error, pause, options.get("recover_after"))
                if isinstance(error, InDoubt) and error.revision == _revision(options.get("revision"), args, kwargs):
                    _await_verdict(task, error, pause, options.get("recover_after"))

                if isinstance(error, (InFlight, Unavailable, LostLease, InDoubt)) or _can_be_lifted(error):
                    _postpone(task, error, pause)
                if isinstance(error, TryAgain):
                    raise task.retry(exc=error) from error
                if isinstance(error, Superseded) and isinstance(error, tuple(getattr(task, "autoretry_for", ()))):
                    _fail_without_retry(task, error)
                raise
            finally:
                left_doubt.reset(entered)

        vars(run)["__hapax_task__"] = True
        return run

    return cast(Decorator, wrap)


def _is_delivery(task: Task, function: Callable[..., Any]) -> bool:
    """Whether a worker runs this very function. Sending another task again would repeat what it has done so far."""
    if not task or task.request.called_directly or task.request.is_eager:
        return False
    return inspect.unwrap(task.run) is inspect.unwrap(function)


def _can_be_lifted(error: Exception) -> bool:
    return type(error) is HapaxError and (error.reply not in _FINAL_REPLIES or _has_unknown_member(error.answer))


def _queued_at(function: Callable[..., Any]) -> datetime | None:
    seconds = (current_task.request.headers or {}).get(_QUEUED_AT_HEADER) if _is_delivery(current_task, function) else None
    return None if seconds is None else datetime.fromtimestamp(int(seconds), UTC)


def _revision(option: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> int | None:
    return None if option is None else check_revision("revision", option(*args, **kwargs) if callable(option) else option)


def _fail_without_retry(task: Task, error: HapaxError) -> NoReturn:
    """Stores the failure as a worker would. Only Ignore gets past an `autoretry_for` that matches every exception."""
    is_stored = not task.ignore_result or task.store_errors_even_if_ignored
    task.backend.mark_as_failure(task.request.id, error, request=task.request, store_result=is_stored)
    raise Ignore(str(error)) from error


def _await_verdict(task: Task, why: Exception, first_pause: float, recover_after: timedelta | None) -> NoReturn:
    count = int((task.request.headers or {}).get(_DOUBTS_HEADER, 0))
    seconds = max(min(first_pause * 2 ** min(count, 32), _DOUBT_BACKOFF_S_MAX), first_pause)
    if recover_after and isinstance(why, InDoubt) and "witness" in why.answer:
        due_in = recover_after.total_seconds() - (why.answer["witness"]["time_ms"] - why.answer["since_ms"]) / 1000
        seconds = min(seconds, max(due_in, first_pause)) if due_in > 0 else seconds
    _postpone(task, why, seconds, {_DOUBTS_HEADER: count + 1})


def _postpone(task: Task, why: Exception, seconds: float, headers: dict[str, int] | None = None) -> NoReturn:
    """Like `Task.retry`, but does not count towards `max_retries`: this delivery may be the only one left after a crash."""
    signature = task.signature_from_request(countdown=seconds, retries=task.request.retries)
    signature.options["headers"] = {**(signature.options.get("headers") or {}), **(headers or {})}
    try:
        with _confirming(task) as connection:
            signature.apply_async(connection=connection)
    except Exception as error:
        raise Reject(error, requeue=True) from error
    raise Retry(exc=why, when=seconds, sig=signature)


def _confirming(task: Task) -> Any:
    """A connection to the broker. By default Celery does not wait for RabbitMQ to confirm a message."""
    return task.app.connection_for_write(transport_options={"confirm_publish": True})


def _park(sender: Task, exception: BaseException, **_: object) -> None:
    """Copies a task that has failed for good to a queue of its own, before Celery acknowledges and so drops it."""
    request = sender.request
    if sender.name not in _task_names or request.called_directly or request.is_eager or _is_over(exception):
        return

    name = sender.app.amqp.router.route({"queue": getattr(sender, "queue", None)}, sender.name)["queue"].name + ".parked-for-review"
    # A worker that runs the parked tasks must not get this one back at once.
    countdown = _DOUBT_BACKOFF_S_MAX if (request.delivery_info or {}).get("routing_key") == name else None
    signature = sender.signature_from_request(queue=Queue(name, Exchange(name), name), retries=0, expires=None, countdown=countdown)
    options = {"serializer": sender.serializer, "ignore_result": sender.ignore_result, **signature.options}
    while True:
        try:
            with _confirming(sender) as connection:  # `apply_async` would refuse arguments that do not fit the function.
                sender.app.send_task(sender.name, signature.args, signature.kwargs, connection=connection, **options)
        except Exception:
            _log.exception("%s[%s] cannot be parked in %s", sender.name, request.id, name)
            time.sleep(_PARK_BACKOFF_S)
        else:
            _log.error("%s[%s] is parked in %s", sender.name, request.id, name)
            return


def _is_over(error: BaseException) -> bool:
    """Whether the work is done, or refused for good. Celery encodes a result only after Hapax has stored it."""
    if not isinstance(error, HapaxError):
        return isinstance(error, EncodeError)
    is_final = error.answer.get("outcome") in ("success", "rejected")
    return error.reply in ("rejected", "superseded") or (error.reply == "spent" and is_final)


def _date(sender: str, headers: dict[str, Any], **_: object) -> None:
    """Celery's messages have no time. A postponed one keeps that of the first, and a scheduled one counts from its start."""
    if sender in _task_names:
        eta = datetime.fromisoformat(headers["eta"]).timestamp() if headers.get("eta") else 0
        headers.setdefault(_QUEUED_AT_HEADER, str(int(max(time.time(), eta))))


def _watch_binding() -> None:
    """A decorator below `@app.task` never sees the task, and Celery has no signal for a new one."""
    bind = Task.bind.__func__

    @functools.wraps(bind)
    def bind_with_redelivery(cls: Any, app: Any) -> Any:
        if getattr(cls.run, "__hapax_task__", False):
            if celery.VERSION < (5, 7) and (cls.time_limit or app.conf.task_time_limit):
                raise ValueError(f"{cls.name}: Celery before 5.7 loses a task at its time_limit: upgrade, or use soft_time_limit")
            for name, value in _REDELIVERY.items():
                if vars(cls).get(name) not in (None, value):
                    raise ValueError(f"{cls.name}: remove {name}={not value}, with which a crash would lose the task")
                setattr(cls, name, value)
            _task_names.add(cls.name)
        return bind(cls, app)

    Task.bind = classmethod(bind_with_redelivery)


before_task_publish.connect(_date)
task_failure.connect(_park)
_watch_binding()
