"""`idempotent` for Celery tasks: a delivery that cannot be decided yet goes back to the broker, and frees its worker."""

import functools
import inspect
from collections.abc import Callable
from datetime import timedelta
from typing import Any, Final, NoReturn, cast

from celery import Task, current_task
from celery.exceptions import Ignore, Reject, Retry, SoftTimeLimitExceeded, TaskPredicate

from ._aio import AsyncClient
from ._attempt import left_doubt
from ._decorator import idempotent
from ._doubt import is_due
from ._revisions import check_revision
from ._typing import Decorator
from .errors import HapaxError, InDoubt, InFlight, LostLease, Superseded, TryAgain, Unavailable, Unrecorded

__all__ = ["idempotent_task"]

#: The node's refusals of the call itself. Time or an operator can lift any other, such as `quota` or `forbidden`.
_FINAL_REPLIES: Final = ("invalid", "too_large", "too_late")


def idempotent_task(operation: str, *, key: Callable[..., Any], request: Callable[..., Any],
                    poll_interval: timedelta = timedelta(seconds=5), **options: Any) -> Decorator:
    """Runs a task once per key. It goes below `@app.task`, and takes the options of `hapax.idempotent`.

    While another worker holds the key, the cluster refuses it for now, or `recover` is not due, the task comes again after
    `poll_interval`. After NothingHappened, and with `recover` while its key is in doubt, it is retried within `max_retries`.
    With `revision`, it also comes again while another revision is in doubt, and it fails with Superseded without any retry."""
    if not isinstance(poll_interval, timedelta) or poll_interval <= timedelta(0):
        raise ValueError(f"poll_interval must be a positive timedelta, not {poll_interval!r}")
    decorate: Any = idempotent(operation, key=key, request=request, **{"wait_ms": 0, **options})

    def wrap(function: Callable[..., Any]) -> Callable[..., Any]:
        if isinstance(function, Task):
            raise TypeError("@idempotent_task goes below @app.task: above it, workers would run the task unprotected")
        if inspect.iscoroutinefunction(function) or isinstance(options.get("client"), AsyncClient):
            raise TypeError("Celery awaits nothing: use a plain function and hapax.Client")
        once = decorate(function)

        @functools.wraps(once)
        def run(*args: Any, **kwargs: Any) -> Any:
            doubts: list[BaseException] = []
            entered = left_doubt.set(doubts)
            try:
                return once(*args, **kwargs)
            except Superseded as error:
                if _is_delivery(current_task, function) and isinstance(error, tuple(getattr(current_task, "autoretry_for", ()))):
                    _fail_without_retry(current_task, error)
                raise
            except (InFlight, Unavailable, LostLease, InDoubt, TryAgain) as error:
                task, after = current_task, options.get("recover_after")
                is_own_doubt = isinstance(error, InDoubt) and error.revision == _revision(options.get("revision"), args, kwargs)
                if not _is_delivery(task, function) or (is_own_doubt and after is None):
                    raise
                if isinstance(error, TryAgain) or (is_own_doubt and is_due(error.answer, options["recover_after"])):
                    raise task.retry(exc=error) from error
                _postpone(task, error, poll_interval.total_seconds())
            except Exception as error:
                task = current_task
                if not _is_delivery(task, function):
                    raise
                if type(error) is HapaxError and error.reply not in _FINAL_REPLIES:
                    _postpone(task, error, poll_interval.total_seconds())
                may_be_in_doubt = error in doubts or isinstance(error, (Unrecorded, SoftTimeLimitExceeded))
                if may_be_in_doubt and options.get("recover") and not _is_handled(task, error):
                    raise task.retry(exc=error) from error
                raise
            finally:
                left_doubt.reset(entered)

        return run

    return cast(Decorator, wrap)


def _is_delivery(task: Task, function: Callable[..., Any]) -> bool:
    """Whether a worker runs this very function. Sending another task again would repeat what it has done so far."""
    if not task or task.request.called_directly or task.request.is_eager:
        return False
    return inspect.unwrap(task.run) is inspect.unwrap(function)


def _is_handled(task: Task, error: Exception) -> bool:
    """Whether the task has already decided what comes next, or its `autoretry_for` will."""
    is_excepted = isinstance(error, tuple(getattr(task, "dont_autoretry_for", ())))
    return isinstance(error, TaskPredicate) or (isinstance(error, tuple(getattr(task, "autoretry_for", ()))) and not is_excepted)


def _revision(option: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> int | None:
    return None if option is None else check_revision("revision", option(*args, **kwargs) if callable(option) else option)


def _fail_without_retry(task: Task, error: HapaxError) -> NoReturn:
    """Stores the failure as a worker would. Only Ignore gets past an `autoretry_for` that matches every exception."""
    is_stored = not task.ignore_result or task.store_errors_even_if_ignored
    task.backend.mark_as_failure(task.request.id, error, request=task.request, store_result=is_stored)
    raise Ignore(str(error)) from error


def _postpone(task: Task, why: HapaxError, seconds: float) -> NoReturn:
    """Like `Task.retry`, but does not count towards `max_retries`: this delivery may be the only one left after a crash."""
    signature = task.signature_from_request(countdown=seconds, retries=task.request.retries)
    try:
        signature.apply_async()
    except Exception as error:
        raise Reject(error, requeue=True) from error
    raise Retry(exc=why, when=seconds, sig=signature)
