"""What each middleware adds to `execute`: one application has the middleware, and its twin calls `execute` in its handler.

Both are called in this process, in turns. The memory is what a request with a large body holds while its handler runs."""

import asyncio
import io
import statistics
import time
import tracemalloc
import uuid
from wsgiref.util import setup_testing_defaults

import fastapi
import flask
from asgi_client import post
from django.conf import settings
from django.core.asgi import get_asgi_application
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path

import hapax
import hapax.asgi
import hapax.flask
import hapax.wsgi

MEASURED_S = 3
ORDER, RECEIPT = b'{"order": "o-1", "amount": 1234}', b'{"charge": "ch-1"}'
LARGE_BYTES = 512 << 10
CLIENT, ASYNC_CLIENT, LOOP = hapax.Client(), hapax.AsyncClient(), asyncio.new_event_loop()
OPTIONS = {"caller": lambda request: "m-1"}
urlpatterns, held = [], []


def work(run=None):
    if tracemalloc.is_tracing():
        held.append(tracemalloc.get_traced_memory()[0])
    return RECEIPT


def handle(is_protected, key, body):
    return work() if is_protected else CLIENT.execute("bench", key, body.decode(), work).value


async def handle_async(is_protected, key, body):
    return work() if is_protected else (await ASYNC_CLIENT.execute("bench", key, body.decode(), work)).value


def over_asgi(app, url="/"):
    return lambda key, body: LOOP.run_until_complete(post(app, url, body, key, content_type="application/json")).body


def over_wsgi(app, url="/"):
    def call(key, body):
        environ = {"REQUEST_METHOD": "POST", "PATH_INFO": url, "HTTP_IDEMPOTENCY_KEY": key, "CONTENT_TYPE": "application/json",
                   "CONTENT_LENGTH": str(len(body)), "wsgi.input": io.BufferedReader(io.BytesIO(body))}
        setup_testing_defaults(environ)
        return b"".join(app(environ, lambda *_: io.BytesIO().write))

    return call


def with_fastapi(is_protected):
    app = fastapi.FastAPI()
    if is_protected:
        app.add_middleware(hapax.asgi.IdempotencyMiddleware, **OPTIONS)

    @app.post("/")
    async def charge(request: fastapi.Request):
        return fastapi.Response(await handle_async(is_protected, request.headers["idempotency-key"], await request.body()))

    return over_asgi(app)


def with_flask(is_protected):
    app = flask.Flask(__name__)
    if is_protected:
        hapax.flask.Idempotency(app, **OPTIONS)
    app.post("/")(lambda: handle(is_protected, flask.request.headers["idempotency-key"], flask.request.get_data()))
    return over_wsgi(app)


def with_wsgi(is_protected):
    def app(environ, start_response):
        start_response("200 OK", [])
        return [handle(is_protected, environ["HTTP_IDEMPOTENCY_KEY"], environ["wsgi.input"].read())]

    return over_wsgi(hapax.wsgi.IdempotencyMiddleware(app, **OPTIONS) if is_protected else app)


def with_django(is_protected, is_async=False):
    def view(request):
        return HttpResponse(handle(is_protected, request.headers["idempotency-key"], request.body))

    async def async_view(request):
        return HttpResponse(await handle_async(is_protected, request.headers["idempotency-key"], request.body))

    url = f"/{len(urlpatterns)}"
    urlpatterns.append(path(url[1:], async_view if is_async else view))
    settings.MIDDLEWARE = ["hapax.django.IdempotencyMiddleware"] if is_protected else []
    return over_asgi(get_asgi_application(), url) if is_async else over_wsgi(get_wsgi_application(), url)


def timed_ms(call, body=ORDER):
    key, began = uuid.uuid4().hex, time.perf_counter()
    response = call(key, body)
    assert response == RECEIPT, response
    return (time.perf_counter() - began) * 1000


def measure(name, build):
    plain, protected = build(False), build(True)
    turns, until = [], time.monotonic() + MEASURED_S
    while time.monotonic() < until:
        turns.append((timed_ms(plain), timed_ms(protected)))
    execute, middleware = map(statistics.median, zip(*turns, strict=True))
    large = b"x" * LARGE_BYTES
    tracemalloc.start()
    timed_ms(protected, large)
    tracemalloc.stop()
    print(f"{name}: execute {execute:.2f} ms, middleware {middleware:.2f} ms ({middleware - execute:+.2f}) in {len(turns)} turns; "
          f"holds {held.pop() >> 10} KiB for a body of {LARGE_BYTES >> 10} KiB")


if __name__ == "__main__":
    settings.configure(ROOT_URLCONF=__name__, HAPAX=OPTIONS)
    measure("fastapi", with_fastapi)
    measure("flask", with_flask)
    measure("wsgi", with_wsgi)
    measure("django", with_django)
    measure("django-async", lambda is_protected: with_django(is_protected, is_async=True))
