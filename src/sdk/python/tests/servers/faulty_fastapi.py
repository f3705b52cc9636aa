"""The faulty shops `fastapi`, which commits in a dependency, and `fastapi-middleware`, which commits in an outer middleware."""

import contextlib
from typing import Annotated

import faulty
from fastapi import BackgroundTasks, Depends, FastAPI, Request, Response
from fastapi.concurrency import run_in_threadpool
from fastapi.responses import StreamingResponse

from hapax.asgi import IdempotencyMiddleware


def order_of(request, connection=None):
    run = getattr(request.state, "hapax", None)
    return faulty.Order(request.headers.get("x-order"), request.url.path, run, connection and connection.execute)


def transaction(request: Request):
    with contextlib.closing(faulty.connect()) as connection:
        yield connection
        if request.state.status == 201:
            order_of(request, connection).at("commit")
            connection.commit()


def place_with_dependency(request: Request, connection: Annotated[object, Depends(transaction)]):
    request.state.status = order_of(request, connection).place()
    return Response(status_code=request.state.status)


async def commit(request, call_next):
    with contextlib.closing(faulty.connect()) as connection:
        request.state.connection = connection
        response = await call_next(request)
        if is_paid(response):
            if status := await run_in_threadpool(order_of(request, connection).status_after, "commit"):
                return Response(status_code=status)
            connection.commit()
        return response


def place_with_middleware(request: Request, tasks: BackgroundTasks):
    order = order_of(request, request.state.connection)
    if (status := order.place()) == 201:
        tasks.add_task(order.at, "answered")
    return Response(status_code=status)


async def hook(request, call_next):
    response = await call_next(request)
    status = is_paid(response) and await run_in_threadpool(order_of(request).status_after, "hook")
    return Response(status_code=status) if status else response


def is_paid(response):
    return response.status_code == 201 and "idempotent-replayed" not in response.headers


def stream(request: Request):
    return StreamingResponse(order_of(request).events(), media_type=faulty.EVENTS)


def shop(place, middleware, places):
    app = FastAPI(exception_handlers={faulty.Handled: lambda request, error: Response(status_code=error.answer)})
    app.add_middleware(IdempotencyMiddleware, **faulty.OPTIONS)
    for function in middleware:
        app.middleware("http")(function)
    for path in faulty.PATHS:
        app.post(path)(place)
    app.post("/streamed/orders")(stream)
    app.get("/rows/{name}")(faulty.rows)
    app.get("/places")(lambda: places)
    return app


def with_dependency():
    """It has no place `answered`, since its background tasks would run before its commit."""
    return shop(place_with_dependency, [hook], [it for it in faulty.PLACES if it != "answered"])


def with_middleware():
    return shop(place_with_middleware, [commit, hook], faulty.PLACES)
