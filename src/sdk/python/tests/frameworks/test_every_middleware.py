"""Rules that every middleware follows, and that the shared HTTP cases cannot express."""

import asyncio
import sys
from datetime import UTC, datetime, timedelta
from urllib.error import HTTPError

import fastapi
import flask
import pytest
from asgi_client import post
from django.conf import settings
from django.http import HttpResponse, StreamingHttpResponse
from django.test import Client, override_settings
from django.urls import path
from django.utils.deprecation import MiddlewareMixin
from werkzeug.test import Client as WsgiClient

import hapax
from hapax import asgi, wsgi
from hapax.flask import Idempotency

KEY = {"Idempotency-Key": "k"}
urlpatterns = [path("<int:id>", lambda request, id: StreamingHttpResponse(settings.WORK()), name="/{id}")]


class Errors(MiddlewareMixin):
    def process_exception(self, request, error):
        return HttpResponse(status=settings.HANDLED[0], headers=settings.HANDLED[1])


def with_django(work, handled, options):
    client = Client()
    return override_settings(
        ROOT_URLCONF=__name__, MIDDLEWARE=[f"{__name__}.Errors", *settings.MIDDLEWARE], HAPAX=options, WORK=work, HANDLED=handled
    )(lambda: client.post("/007", headers=KEY).status_code)


def with_fastapi(work, handled, options):
    app = fastapi.FastAPI(exception_handlers={OSError: lambda *_: fastapi.Response("", *handled)})
    app.add_middleware(asgi.IdempotencyMiddleware, **options)
    app.post("/{id:int}")(lambda: fastapi.responses.StreamingResponse(work()))
    return lambda: asyncio.run(post(app, "/007")).status


def with_flask(work, handled, options):
    app = flask.Flask(__name__)
    app.testing = True
    Idempotency(app, **options)
    app.post("/<int:id>", endpoint="/{id}")(lambda id: flask.Response(work()))
    app.register_error_handler(OSError, lambda _: ("", *handled))
    return lambda: app.test_client().post("/007", headers=KEY).status_code


def with_wsgi(work, handled, options):
    def app(environ, start_response):
        try:
            chunks = work()
        except OSError:
            start_response(f"{handled[0]} Handled", list(handled[1].items()), sys.exc_info())
            return []
        start_response("200 OK", [])
        return chunks

    client = WsgiClient(wsgi.IdempotencyMiddleware(app, **options))
    return lambda: client.post("/007", headers=KEY).status_code


@pytest.fixture(params=[with_django, with_fastapi, with_flask, with_wsgi])
def serve(request):
    """`work` returns the chunks of a 200; an OSError becomes `status`. The result sends a request, and returns its status."""

    def serve(work, status=500, headers=(), **options):
        routes = {"/{id}": {"operation": "pay", **options}}
        return request.param(work, (status, dict(headers)), {"caller": hapax.ONE_CALLER, "routes": routes})

    return serve


def raising(error):
    def work():
        raise error

    return work


@pytest.mark.parametrize(("error", "status", "outcome", "state"), [
    (OSError(), 200, None, "in_doubt"), (OSError(), 302, None, "in_doubt"), (OSError(), 404, None, "completed"),
    (OSError(), 200, "misspelt", "in_doubt"), (OSError(), 503, "release", "open"),
    (HTTPError("", 429, "", {}, None), 429, None, "in_doubt"), (HTTPError("", 402, "", {}, None), 402, None, "completed"),
    (ConnectionRefusedError(), 202, None, "open"), (ConnectionRefusedError(), 202, "success", "completed"),
])
def test_a_response_made_of_an_exception(serve, states, caplog, error, status, outcome, state):
    send = serve(raising(error), status, {"Hapax-Outcome": outcome} if outcome else {}, retryable=ConnectionRefusedError)
    assert (send(), states()) == (status, [state])
    assert ("key 'k'" in caplog.text) == (state == "in_doubt")


def test_no_exception_releases_once_the_response_has_begun(serve, states):
    def work():
        yield b"paid"
        raise hapax.NothingHappened

    with pytest.raises(hapax.NothingHappened):
        serve(work)()
    assert states() == ["in_doubt"]


def test_a_key_from_the_path_is_not_converted(serve, hapax_client):
    serve(list, key_from="path:id")()
    assert [row["key"] for row in hapax_client.records()] == ["007"]


def test_an_empty_key_is_not_an_absent_one(serve):
    assert serve(list, key_from=lambda request, body: "", required=False)() == 400


@pytest.mark.parametrize(("age_days", "status"), [(0, 200), (99, 410), (-1, 400), (None, 400)])
def test_a_function_says_when_a_request_was_first_sent(serve, age_days, status):
    sent = None if age_days is None else datetime.now(UTC) - timedelta(age_days)
    assert serve(list, first_sent=lambda request: sent, first_sent_from="key")() == status


def test_a_key_is_honoured_with_a_method_that_the_route_does_not_name(serve):
    paid = []
    send = serve(lambda: paid.append(1) or [], methods=["PUT"])
    assert (send(), send(), paid) == (200, 200, [1])


@pytest.mark.parametrize(("found", "status"), [
    ({"id": 1}, 200), (fastapi.Response("", 201), 201), (flask.Response("", 201), 201), (HttpResponse(status=201), 201),
])
@pytest.mark.parametrize("lookup", ["recover", "reconcile"])
@pytest.mark.parametrize("serve", [with_fastapi], indirect=True)
def test_both_lookups_return_the_same(serve, hapax_client, found, status, lookup):
    send = serve(raising(OSError()), recover=lambda request, doubt: found, recover_after=timedelta(0))
    send()
    if lookup == "reconcile":
        assert hapax_client.reconcile("pay", lambda doubt: found, timedelta(0)).completed == 1
    assert send() == status


def test_a_refusal_of_recover_never_becomes_a_200(serve):
    def recover(request, doubt):
        raise hapax.Reject({"error": "declined"})

    send = serve(raising(OSError()), recover=recover, recover_after=timedelta(0))
    assert [send(), send()] == [500, 409]
