"""`idempotent`: `execute` as a decorator.

A decorated function returns the same kind of value as before, to the first caller and to retries: an awaitable, an iterator
or a plain value."""

import contextlib
import functools
import inspect
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from dataclasses import dataclass
from typing import Any, Final, cast

from ._aio import AsyncClient, AsyncRun, on_loop, start
from ._arguments import all_arguments, chosen_request
from ._attempt import Awaited, Handover
from ._client import Client, shared_client
from ._hints import signature_of
from ._lazy import Layer, is_loop_running, layer_of, needs_loop, restore
from ._options import accepts
from ._routed import refuse_registered
from ._run import Executed, Run
from ._typing import Decorator

#: The options that may be functions of the arguments.
PER_CALL: Final = ("tenant", "value", "trace", "label", "first_sent_ms", "queued_at")
#: The same, but None does not select a default.
_PER_CALL_AS_IS: Final = ("revision", "expect", "first_sent")


def idempotent(
    operation: str, *, key: Callable[..., Any], request: Callable[..., Any] | None = None, client: Any = None, **options: Any
) -> Decorator:
    """Runs each call of a function, coroutine function or generator function once per key.

    The request is all its arguments, by name, unless `request` makes another of them. `key` is called with them too, and so are
    `revision`, `expect`, `tenant`, `value`, `trace`, `label`, `first_sent`, `first_sent_ms` and `queued_at` if they are functions.
    `options` are those of `execute`. A parameter named `run` is filled in with the `Run`. `recover` is called with the arguments,
    and with the keyword argument `doubt`."""

    def wrap(function: Callable[..., Any]) -> Callable[..., Any]:
        place = sys._getframe(1)
        refuse_registered(function, [*place.f_locals.values(), *place.f_globals.values()])
        return Decorated(function, operation, key, request, client, options).wrapper()

    return cast(Decorator, wrap)


@dataclass(frozen=True)
class Call:
    """The arguments of `execute` for one call of the function. `subject` is the operation, the key and the request."""

    subject: tuple[str, Any, Any]
    work: Callable[[Run], Any]
    options: dict[str, Any]


class Decorated:
    """A function with the settings of its decorator."""

    def __init__(self, function: Callable[..., Any], operation: str, key: Callable[..., Any], request: Callable[..., Any] | None,
                 client: Any, options: dict[str, Any]) -> None:
        self._function, self._operation, self._key, self._request, self._client = function, operation, key, request, client
        # An iterator of exception classes would be used up by the first call.
        self._options: dict[str, Any] = {name: tuple(it) if isinstance(it, Iterator) else it for name, it in options.items()}
        self._signature = signature_of(function)
        parameters = [parameter for name, parameter in self._signature.parameters.items() if name != "run"]
        self._outer_signature = self._signature.replace(parameters=parameters)
        self._declared = (function, type(function).__call__)
        self.is_async = any(map(inspect.iscoroutinefunction, self._declared)) or isinstance(client, AsyncClient)
        #: What a function that is not declared `async` has been seen to return, if that needs an event loop.
        self._seen: Layer | None = None

    def wrapper(self) -> Callable[..., Any]:
        def call(*args: Any, **kwargs: Any) -> Any:
            with self._around():
                return self._call(self._prepare(args, kwargs))

        async def call_async(*args: Any, **kwargs: Any) -> Any:
            with self._around():
                return _returned(await self._start(self._prepare(args, kwargs)))

        def iterate_async(*args: Any, **kwargs: Any) -> AsyncIterator[Any]:
            async def execute() -> Executed[Any]:
                with self._around():
                    return await self._start(self._prepare(args, kwargs))

            return _items(execute)

        chosen: Callable[..., Any] = call
        if any(map(inspect.isasyncgenfunction, self._declared)):
            chosen = iterate_async
        elif self.is_async:
            chosen = call_async
        wrapped: Any = functools.wraps(self._function)(chosen)
        wrapped.__signature__ = self._outer_signature  # What frameworks look at.
        return wrapped  # type: ignore[no-any-return]

    def _prepare(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Call:
        def work(run: Run) -> Any:
            all_args, all_kwargs = self._with_run(args, kwargs, run)
            return self._function(*all_args, **all_kwargs)

        vars(work)["__hapax_function__"] = self._function
        if not accepts(self._function, *self._with_run(args, kwargs, None)):
            raise TypeError(f"the arguments do not fit {self._function.__qualname__}{self._signature}")
        options = dict(self._options)
        for name in PER_CALL:
            if callable(options.get(name)) and (chosen := options.pop(name)(*args, **kwargs)) is not None:
                options[name] = chosen
        options.update({name: options[name](*args, **kwargs) for name in _PER_CALL_AS_IS if callable(options.get(name))})
        if callable(recover := options.get("recover")):
            if not accepts(recover, args, {**kwargs, "doubt": None}):
                raise TypeError(f"recover must take the arguments of {self._function.__qualname__}, and then one named `doubt`")
            options["recover"] = lambda doubt: recover(*args, **kwargs, doubt=doubt)
        return Call((self._operation, self._key(*args, **kwargs), self._request_of(args, kwargs)), work, options)

    def _request_of(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        if self._request:
            return chosen_request(self._request, args, kwargs)
        return all_arguments(self._outer_signature, args, kwargs, self._options.get("fields"))

    def _around(self) -> contextlib.AbstractContextManager[None]:
        return contextlib.nullcontext()

    def _with_run(self, args: tuple[Any, ...], kwargs: dict[str, Any], run: Run | None) -> tuple[tuple[Any, ...], dict[str, Any]]:
        parameter = self._signature.parameters.get("run")
        if parameter is None:
            return args, kwargs
        if "run" in kwargs:
            raise TypeError("`run` is filled in by the decorator")
        position = list(self._signature.parameters).index("run")
        is_passed_over = parameter.kind is parameter.POSITIONAL_OR_KEYWORD and len(args) > position
        if is_passed_over or (parameter.kind is parameter.POSITIONAL_ONLY and len(args) >= position):
            return (*args[:position], run, *args[position:]), kwargs
        return args, {**kwargs, "run": run}

    def _start(self, call: Call) -> Awaitable[Executed[Any]]:
        client = self._client or shared_client()
        if isinstance(client, Client):
            return start(client, AsyncRun, call.subject, call.work, call.options)
        executing: Awaitable[Executed[Any]] = client.execute(*call.subject, call.work, **call.options)
        return executing

    def _call(self, call: Call) -> Any:
        """Calls a function that is not declared `async`. What it returns may need the event loop all the same."""
        client, has_loop = self._client or shared_client(), is_loop_running()
        if not has_loop or not isinstance(client, Client):
            return _returned(client.execute(*call.subject, call.work, **call.options))
        if self._seen:  # Waiting for a duplicate would block the loop on which the first call runs.
            return self._later(start(client, Run, call.subject, call.work, call.options))

        @functools.wraps(call.work)
        def work(run: Run) -> Any:
            if needs_loop(value := call.work(run)):
                raise Handover(value)
            return value

        try:
            return _returned(client.execute(*call.subject, work, **call.options))
        except Handover as handover:
            pending = handover.pending
            self._seen = layer_of(pending)
            return self._later(on_loop(handover.resume, lambda _: pending, has_begun=True))

    def _later(self, executing: Awaitable[Executed[Any]]) -> Any:
        async def value() -> Any:
            done = await executing
            return restore(done.value, done.pending[1:]) if isinstance(done, Awaited) else done.value

        return value() if self._seen is Layer.AWAITABLE else _items(lambda: executing)


def _returned(done: Executed[Any]) -> Any:
    return restore(done.value, done.pending) if isinstance(done, Awaited) else done.value


async def _items(execute: Callable[[], Awaitable[Executed[Any]]]) -> AsyncIterator[Any]:
    items = (await execute()).value
    if not isinstance(items, AsyncIterator):  # An operator has resolved the record with a list.
        items = restore(items, [Layer.ASYNC_ITERATOR])
    async for item in items:
        yield item
