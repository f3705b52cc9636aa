"""`flow`: a function whose effects are steps, and that runs from its top until it has ended."""

import contextlib
import sys
from collections.abc import Callable, Iterator
from typing import Any, Final, cast

from .._aio import apart
from .._decorator import PER_CALL, Call, Decorated
from .._forms import BadValueError
from .._lazy import finish, finish_async, needs_loop
from .._request import request_of
from .._routed import refuse_registered
from .._run import Run
from .._scope import RequestScope, scopes
from .._typing import Decorator
from ..errors import Answer, HapaxError, InDoubt, InFlight, Mismatch, Unavailable, Unrecorded
from .arguments import Arguments, Resume
from .attempts import FlowCall

_NOT_FOR_FLOWS: Final = ("recover", "recover_after", "mark", "complete_on_commit", "transaction", "repeat_within")
#: What a worker takes from the record instead.
_OF_CALLER: Final = (*PER_CALL, "revision", "expect", "first_sent", "first_sent_from", "fields")
ATTRIBUTE: Final = "__hapax_flow__"


def flow(operation: str, *, key: Callable[..., Any] | None = None, request: Callable[..., Any] | None = None,
         resume: Resume | None = None, client: Any = None, **options: Any) -> Decorator:
    """Makes a function a flow, which each attempt runs from its top. So each effect must be in a step of its parameter `run`.

    `key`, `request` and `options` are as for `idempotent`. Without `key`, it takes the caller, the key and the fingerprint of the
    request in whose handler it is called; that route needs `only_flows=True`. Its arguments are stored for a `Worker` until it
    ends; `resume` stores less: `(lambda order: order.id, lambda id: {"order": load(id)})`."""
    if refused := options.keys() & set(_NOT_FOR_FLOWS):
        raise BadValueError(f"a flow has no option {min(refused)}: give each step its own")

    def wrap(function: Callable[..., Any]) -> Callable[..., Any]:
        place = sys._getframe(1)
        refuse_registered(function, [*place.f_locals.values(), *place.f_globals.values()])
        decorated = Flow(function, operation, key, request, client, options, resume)
        wrapper = decorated.wrapper()
        setattr(wrapper, ATTRIBUTE, decorated)
        return wrapper

    return cast(Decorator, wrap)


class Flow(Decorated):
    """A flow with the settings of its decorator."""

    def __init__(self, function: Callable[..., Any], operation: str, key: Callable[..., Any] | None,
                 request: Callable[..., Any] | None, client: Any, options: dict[str, Any], resume: Resume | None) -> None:
        super().__init__(function, operation, key or _no_key, request, client, {**options, "mark": False})
        if "run" not in self._signature.parameters:
            raise TypeError(f"the flow {function.__qualname__} needs a parameter named `run`, which has its steps")
        self.operation, self.client, self._has_key = operation, client, key is not None
        self._arguments = Arguments(function, self._outer_signature, resume)

    def resumption(self, row: Answer, is_stopping: Callable[[], bool]) -> Call:
        """A worker's call for a row of the unfinished flows."""
        options = {name: it for name, it in self._options.items() if name not in _OF_CALLER}
        options.update(tenant=row["tenant"], resumes=row["token"], wait_ms=0, _flow=FlowCall(self._function, None, is_stopping))
        if "revisions" in row:
            options["revision"] = int(row["revisions"]["last"])
        return Call((self.operation, row["key"], b""), self._work(None, None), options)

    def _prepare(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Call:
        request = _request_scope()
        if not self._has_key:
            held = _claim_of(request, self.operation)
        call = super()._prepare(args, kwargs)
        stored = self._arguments.store(args, kwargs)
        flow_call = FlowCall(self._function, stored, request=request)
        if self._has_key:
            return Call(call.subject, self._work((args, kwargs), None), {**call.options, "_flow": flow_call})

        stored["caller"] = held.caller
        of_request = {"tenant": held.tenant, "fingerprint": held._grant["fingerprint"], "_flow": flow_call}
        first_sent = {"first_sent": sent} if (sent := held._claim.get("first_sent")) else {}
        options = first_sent | call.options | of_request
        return Call((self.operation, held.key, b""), self._work((args, kwargs), held.caller), options)

    def _request_of(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        return super()._request_of(args, kwargs) if self._has_key else b""

    def _work(self, given: tuple[tuple[Any, ...], dict[str, Any]] | None, caller: str | None) -> Callable[[Run], Any]:
        """The work that takes the stored arguments, if there are any."""

        def call_with(run: Run, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
            all_args, all_kwargs = self._with_run(args, kwargs, run)
            return self._function(*all_args, **all_kwargs)

        async def restored_async(run: Run) -> Any:
            return (await finish_async(call_with(run, *await apart(self._restore, run))))[0]

        def work(run: Run) -> Any:
            run.caller = caller
            if given and not run._grant["flow"]["has_arguments"]:
                return call_with(run, *given)
            return restored_async(run) if self.is_async else call_with(run, *self._restore(run))

        vars(work)["__hapax_function__"] = self._function
        return work

    def _restore(self, run: Run) -> tuple[tuple[Any, ...], dict[str, Any]]:
        """The stored arguments, which must still be the flow's request: `resume` may load other values than the first call had."""
        journal = run._journal
        stored = journal.stored_arguments()
        run.caller = stored.get("caller")
        try:
            args, kwargs = self._arguments.restore(stored, lambda it: journal._finish(it) if needs_loop(it) else finish(it))
            if self._has_key:
                request = request_of(self._request_of(args, kwargs), fields := self._options.get("fields"))
                claim = {name: it for name, it in run._claim.items() if name != "wait_ms"}
                claim.update(request=request, types=request.claimed_types, fields=fields)
                run._client.call("claim", **claim, nonce=run._nonce)
        except Exception as error:
            if isinstance(error, HapaxError) and not isinstance(error, Mismatch):
                raise
            why = "are another request now" if isinstance(error, Mismatch) else f"cannot be restored: {type(error).__name__}"
            journal.stop, journal.is_blocked = RuntimeError(f"the stored arguments {why}"), True
            raise journal.stop from error
        return args, kwargs

    @contextlib.contextmanager
    def _around(self) -> Iterator[None]:
        """The client of a request hears of a flow that has not ended, whatever the handler makes of it."""
        request, call = _request_scope(), object()
        unended = request.unended if request and request.only_flows else {}
        # This stays if the handler cancels the call, while the flow goes on.
        unended[call] = InFlight({"reply": "in_flight", "detail": f"the flow {self.operation} is not known to have ended"})
        try:
            yield
        except Unrecorded:
            raise
        except Exception as error:
            if _leaves_unfinished(error):
                unended[call] = error
            else:
                del unended[call]
            raise
        del unended[call]


def _leaves_unfinished(error: Exception) -> bool:
    """After a refused claim, an earlier attempt may have begun the flow."""
    is_refused = type(error) is HapaxError and error.reply not in ("invalid", "too_large")
    return is_refused or isinstance(error, (InFlight, InDoubt, Mismatch, Unavailable))


def _no_key(*_: object, **__: object) -> None:
    return None


def _request_scope() -> RequestScope | None:
    return next((scope for scope in reversed(scopes()) if isinstance(scope, RequestScope)), None)


def _claim_of(request: RequestScope | None, operation: str) -> Any:
    """The request's own claim, which each flow without a key may take once."""
    if not request or not request.only_flows or not request.execution:
        raise BadValueError(f"the flow {operation} has no `key`, so it needs a request with one, on a route with only_flows=True")
    if operation == request.execution._claim["operation"]:
        raise BadValueError(f"the flow {operation} would wait for its own request: give the route another operation")
    if operation in request.flows:
        raise RuntimeError(f"the flow {operation} has no `key`, so a second call in one request would replay the first")
    request.flows.add(operation)
    return request.execution
