import asyncio
import gzip
import json
from datetime import timedelta
from typing import Annotated

import pytest
import uvicorn
from asgi_client import post
from fastapi import APIRouter, BackgroundTasks, Depends, FastAPI, HTTPException, Request, Response
from fastapi.middleware.gzip import GZipMiddleware
from starlette.middleware import Middleware
from starlette.middleware.base import BaseHTTPMiddleware
from starlette.routing import Host, Mount, Route
from uvicorn.lifespan.on import LifespanOn

import hapax
from hapax.asgi import IdempotencyMiddleware


def app_of(handler, **options):
    app = FastAPI()
    app.add_middleware(IdempotencyMiddleware, **{"caller": hapax.ONE_CALLER, **options})
    app.post("/")(handler)
    return app


def call(*args, **headers):
    return asyncio.run(post(*args, **headers))


def raising(error):
    def handler():
        raise error

    return handler


def test_a_dependency_as_caller_also_guards_replays():
    keys = {"secret": "m-1"}

    async def merchant(request: Request):
        if found := keys.get(request.headers["authorization"]):
            return found
        raise HTTPException(401, "unknown API key")

    def charge(name: Annotated[str, Depends(merchant)]):
        return name

    app = app_of(charge, caller=merchant)
    assert call(app, authorization="secret").body == b'"m-1"'
    keys.clear()
    refusal = call(app, authorization="secret")
    assert (refusal.status, json.loads(refusal.body)) == (401, {"detail": "unknown API key"})


def test_authentication_that_comes_too_late_runs_nothing(states):
    with pytest.raises(AttributeError, match="merchant"):
        call(app_of(raising(AssertionError()), caller=lambda request: request.state.merchant))
    assert states() == []


@pytest.mark.parametrize(("error", "status", "state"), [
    (HTTPException(500), 500, "in_doubt"), (HTTPException(429), 429, "in_doubt"), (OSError(), 402, "completed"),
    (OSError(), 503, "in_doubt"), (ConnectionRefusedError(), 502, "open"), (HTTPException(503), 503, "in_doubt"),
    (HTTPException(303), 303, "completed"),
])
def test_handled_exceptions(states, error, status, state):
    app = app_of(raising(error), retryable=ConnectionRefusedError)
    app.add_exception_handler(OSError, lambda *_: Response(status_code=status))
    assert (call(app).status, states()) == (status, [state])


def test_the_500_of_a_mounted_application_is_a_crash_that_reconcile_resolves(hapax_client):
    app, inner = app_of(lambda: None), FastAPI()
    inner.post("/")(raising(OSError()))
    app.mount("/inner", inner)
    with pytest.raises(OSError):
        call(app, "/inner/")
    assert hapax_client.reconcile("http", lambda doubt: hapax.Response(503), timedelta(0)).failed == 1
    assert hapax_client.reconcile("http", lambda doubt: hapax.Response.json(doubt.key, 201), timedelta(0)).completed == 1
    replay = call(app, "/inner/")
    assert (replay.status, replay.body) == (201, b'"k"')


def test_a_cancelled_request_finishes_with_its_background_tasks():
    async def scenario():
        began, proceed, mailed = asyncio.Event(), asyncio.Event(), asyncio.Queue()

        async def charge(tasks: BackgroundTasks):
            began.set()
            await proceed.wait()
            tasks.add_task(mailed.put, "receipt")

        app = app_of(charge)
        first = asyncio.create_task(post(app))
        await began.wait()
        first.cancel()
        await asyncio.wait([first])
        proceed.set()
        await mailed.get()
        return await post(app)

    assert ("idempotent-replayed", "true") in asyncio.run(asyncio.wait_for(scenario(), 30)).headers


def test_a_second_middleware_needs_an_exemption(states):
    inner = app_of(lambda: 7)
    with pytest.raises(RuntimeError, match="two idempotency middlewares"):
        call(IdempotencyMiddleware(inner, caller=hapax.ONE_CALLER))
    assert states() == ["in_doubt"]
    assert call(IdempotencyMiddleware(inner, caller=hapax.ONE_CALLER, routes={"/": hapax.EXEMPT}), key="other").body == b"7"


def test_the_handler_has_its_execution(hapax_client):
    async def charge(request: Request):
        execution = request.state.hapax
        if execution.attempt == 1:
            await execution.acheckpoint("half")
            raise HTTPException(429, headers={"Hapax-Outcome": "release"})
        return [execution.key, execution.value, execution.last_checkpoint]

    async def value(request):
        return f"{await request.json()}EUR"

    app = app_of(charge, key_from=lambda request, body: int(body), value=value, label=lambda request: request.method)
    assert call(app, "/", b"12").status == 429
    assert [row["label"] for row in hapax_client.records()] == ["POST"]
    assert json.loads(call(app, "/", b"12").body) == ["12", "12EUR", "half"]


def test_compression_outside_follows_each_client():
    app = GZipMiddleware(app_of(lambda: "x" * 1000))
    assert gzip.decompress(call(app, accept_encoding="gzip").body) == call(app).body


@pytest.mark.parametrize("place", ["application", "route", "mount", "host"])
def test_a_5xx_is_a_crash_where_a_middleware_may_hide_its_exception(states, place):
    def charge(request):
        raise HTTPException(500)

    between, routes = [Middleware(BaseHTTPMiddleware, dispatch=lambda request, call_next: call_next(request))], []
    routes.append(Route("/", charge, methods=["POST"], middleware=between if place == "route" else None))
    app = FastAPI(routes=routes, middleware=between)
    outer = {"route": routes, "mount": [Mount("/", routes=routes, middleware=between)], "host": [Host("localhost", app)]}
    if place in outer:
        app = FastAPI(routes=outer[place])
    app.add_middleware(IdempotencyMiddleware, caller=hapax.ONE_CALLER)
    assert (call(app).status, states()) == (500, ["in_doubt"])


@pytest.mark.parametrize(("options", "problem"), [
    ({"requierd": False}, "requierd"), ({"routes": {"/v1/order/{id}": {}}}, "/v1/order/"),
    ({"routes": {"/inner/orders": {}}}, "/inner/orders"),
    ({"routes": {"/{rest:path}": {"required": False}, "/v1/orders/{id}": {}}}, "never applies"),
    ({"routes": {"/v1/orders/{id}": {}, "/v1/{kind}/{id}": {}, "/v1/{rest:path}": {}}}, ""),
    ({"routes": {path: {} for path in ("/v1/orders/{id}", "/v1/{rest:path}", "/inner/orders/7", "/other/a/b")}}, ""),
])
def test_a_mistake_stops_the_server_at_startup(caplog, options, problem):
    app, router = app_of(lambda: None, **options), APIRouter()
    router.put("/orders/{number:int}")(lambda: None)
    app.include_router(router, prefix="/v1")
    app.mount("/inner", router)
    app.mount("/other", Response())

    async def is_stopped():
        lifespan = LifespanOn(uvicorn.Config(app, log_config=None))
        await lifespan.startup()
        await lifespan.shutdown()
        return lifespan.should_exit

    assert asyncio.run(is_stopped()) == bool(problem)
    if problem:
        assert problem in caplog.text
        with pytest.raises(ValueError, match=problem):
            call(app)


def test_a_wrong_address_stops_the_server_at_startup(caplog, monkeypatch):
    monkeypatch.setenv("HAPAX_NODES", "127.0.0.1:7431")
    monkeypatch.setattr("hapax._http.route.shared_client", hapax.Client)

    async def is_stopped():
        lifespan = LifespanOn(uvicorn.Config(app_of(lambda: None), log_config=None))
        await lifespan.startup()
        return lifespan.should_exit

    assert asyncio.run(is_stopped())
    assert "not addresses" in caplog.text
