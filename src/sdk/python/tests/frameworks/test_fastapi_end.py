"""When the claim of a FastAPI request ends."""

import asyncio
import sqlite3
from typing import Annotated

import ledger
import pytest
from fastapi import BackgroundTasks, Depends, FastAPI, HTTPException, Response
from fastapi.responses import StreamingResponse
from test_fastapi import app_of, call, raising

import hapax


class Connection:
    """One request, whose client may hang up."""

    def __init__(self, app):
        self.incoming, self.sent = asyncio.Queue(), asyncio.Queue()
        self.incoming.put_nowait({"type": "http.request", "body": b""})
        scope = {"type": "http", "method": "POST", "path": "/", "query_string": b"",
                 "headers": [(b"host", b"localhost"), (b"idempotency-key", b"k")]}
        self.task = asyncio.create_task(app(scope, self.incoming.get, self.sent.put))

    async def status(self):
        return (await self.sent.get())["status"]


def run(scenario):
    return asyncio.run(asyncio.wait_for(scenario(), 60))


async def passing(request, call_next):
    return await call_next(request)


def committing_in(place, statement, task=None, **options):
    database = ledger.connect()

    def transaction():
        with database:
            yield

    async def middleware(request, call_next):
        with database:
            return await call_next(request)

    def plain_middleware(app):
        async def wrapped(scope, receive, send):
            with database:
                await app(scope, receive, send)

        return wrapped

    def credit(tasks: BackgroundTasks, _: Annotated[None, Depends(transaction if place == "dependency" else lambda: None)]):
        database.execute(statement)
        if task:
            tasks.add_task(task)

    app = app_of(credit, **options)
    if place == "parent":
        app, inner = FastAPI(), app
        app.mount("/", inner)
    if place in ("middleware", "parent"):
        app.middleware("http")(middleware)
    if place == "plain middleware":
        app.add_middleware(plain_middleware)
    return app


@pytest.mark.parametrize("place", ["dependency", "middleware", "plain middleware", "parent"])
@pytest.mark.parametrize(("statement", "options", "status", "state"), [
    (ledger.CREDIT, {}, 200, "completed"), (ledger.BAD_CREDIT, {}, 500, "in_doubt"), (ledger.BAD_CREDIT, ledger.HOOK, 500, "open"),
], ids=["committed", "failed", "failed webhook"])
def test_the_commit_comes_before_the_record_and_the_answer(states, place, statement, options, status, state):
    async def scenario():
        connection = Connection(committing_in(place, statement, **options))
        seen = await connection.status(), states()
        [error] = await asyncio.gather(connection.task, return_exceptions=True)
        assert isinstance(error, sqlite3.IntegrityError) == (status == 500)
        return seen

    assert run(scenario) == (status, [state])


@pytest.mark.parametrize("status", [401, 503])
def test_a_success_that_an_outer_middleware_replaces_is_in_doubt(states, status):
    async def replace(request, call_next):
        await call_next(request)
        return Response(status_code=status)

    app = app_of(lambda: 7)
    app.middleware("http")(replace)
    assert (call(app).status, states()) == (status, ["in_doubt"])


@pytest.mark.parametrize("has_middleware", [False, True])
@pytest.mark.parametrize(("options", "fails", "at_answer", "at_last"), [
    ({}, True, "completed", "completed"), (ledger.HOOK, False, "claimed", "completed"), (ledger.HOOK, True, "claimed", "in_doubt"),
    ({**ledger.HOOK, "on_failure": "in_doubt"}, True, "claimed", "in_doubt"),
], ids=["order", "webhook", "retry", "in_doubt"])
def test_a_background_task_delays_no_answer_and_counts_for_a_webhook(states, has_middleware, options, fails, at_answer, at_last):
    async def scenario():
        proceed = asyncio.Event()

        async def work():
            await proceed.wait()
            if fails:
                raise OSError

        def handler(tasks: BackgroundTasks):
            tasks.add_task(work)

        app = app_of(handler, **options)
        if has_middleware:
            app.middleware("http")(passing)
        connection = Connection(app)
        assert (await connection.status(), states()) == (200, [at_answer])
        proceed.set()
        await asyncio.gather(connection.task, return_exceptions=True)

    run(scenario)
    assert states() == [at_last]


@pytest.mark.parametrize("place", ["dependency", "plain middleware"])
@pytest.mark.parametrize("has_middleware", [False, True])
@pytest.mark.parametrize(("statement", "state"), [(ledger.CREDIT, "completed"), (ledger.BAD_CREDIT, "in_doubt")])
def test_a_commit_after_a_background_task_comes_before_the_record(states, place, has_middleware, statement, state):
    async def scenario():
        proceed = asyncio.Event()
        app = committing_in(place, statement, proceed.wait)
        if has_middleware:
            app.middleware("http")(passing)
        connection = Connection(app)
        assert (await connection.status(), states()) == (200, ["claimed"])
        proceed.set()
        await asyncio.gather(connection.task, return_exceptions=True)

    run(scenario)
    assert states() == [state]


@pytest.mark.parametrize("has_middleware", [False, True])
def test_a_stream_that_a_hang_up_cancels(states, has_middleware):
    async def events():
        yield "start"
        await asyncio.Event().wait()

    async def scenario():
        app = app_of(lambda: StreamingResponse(events(), media_type="text/event-stream"))
        if has_middleware:
            app.middleware("http")(passing)
        connection = Connection(app)
        assert (await connection.status(), states()) == (200, ["claimed"])
        connection.incoming.put_nowait({"type": "http.disconnect"})
        await connection.task

    run(scenario)
    assert states() == ["in_doubt"]


def test_an_outer_timeout_may_have_rolled_the_work_back(states):
    async def scenario():
        began, proceed = asyncio.Event(), asyncio.Event()

        async def pay():
            began.set()
            await proceed.wait()

        async def time_out(request, call_next):
            waiting = asyncio.create_task(call_next(request))
            await began.wait()
            waiting.cancel()
            return Response(status_code=504)

        app = app_of(pay)
        app.middleware("http")(time_out)
        connection = Connection(app)
        assert await connection.status() == 504
        proceed.set()
        await connection.task

    run(scenario)
    assert states() == ["in_doubt"]


def test_shutdown_waits_for_a_handler_whose_request_was_cancelled(states):
    async def scenario():
        began, proceed, lifespan = asyncio.Event(), asyncio.Event(), asyncio.Queue()

        async def pay():
            began.set()
            await proceed.wait()

        app = app_of(pay)
        connection = Connection(app)
        await began.wait()
        connection.task.cancel()
        await asyncio.wait([connection.task])

        for step in ("startup", "shutdown"):
            lifespan.put_nowait({"type": f"lifespan.{step}"})
        proceed.set()
        await app({"type": "lifespan"}, lifespan.get, asyncio.Queue().put)
        return states()

    assert run(scenario) == ["completed"]


@pytest.mark.parametrize(("path", "state"), [("/", "completed"), ("/nowhere", "open"), ("/inner/nowhere", "open")])
def test_only_the_routers_404_releases(states, path, state):
    app = app_of(raising(HTTPException(404)))
    app.mount("/inner", FastAPI())
    assert (call(app, path).status, states()) == (404, [state])


@pytest.mark.parametrize(("path", "status", "state"), [("/", 429, "in_doubt"), ("/nowhere", 404, "open")])
def test_what_a_misordered_middleware_hides_does_not_release(states, path, status, state):
    app = FastAPI(exception_handlers={OSError: lambda *_: Response(status_code=429)})
    app.post("/")(raising(OSError()))
    app.middleware("http")(passing)
    app.add_middleware(hapax.asgi.IdempotencyMiddleware, caller=hapax.ONE_CALLER)
    assert (call(app, path).status, states()) == (status, [state])


def test_another_services_401_does_not_release(states):
    def pay():
        raise HTTPException(401) from type("BankError", (OSError,), {"http_status": 401})()

    assert (call(app_of(pay)).status, states()) == (401, ["in_doubt"])
