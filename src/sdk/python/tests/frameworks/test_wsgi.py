import sys

import pytest
from flask import Flask
from werkzeug.test import Client

import hapax
from hapax.wsgi import IdempotencyMiddleware


def post(app, **options):
    protected = IdempotencyMiddleware(app, **{"caller": hapax.ONE_CALLER, **options})
    with Client(protected).post(data="body", headers={"Idempotency-Key": "k"}) as response:
        response.get_data()
    return response


def test_a_frameworks_500_is_a_crash(states):
    app = Flask(__name__)
    app.post("/")(lambda: 1 / 0)
    assert (post(app).status_code, states()) == (500, ["in_doubt"])


@pytest.mark.parametrize(("size", "retry"), [(1, 200), (300_000, 410)])
def test_write_comes_before_the_iterable_which_is_closed_once(size, retry):
    closed = []

    class Body(list):
        def close(self):
            closed.append(self)

    def app(environ, start_response):
        start_response("200 OK", [])(b"x" * size)
        return Body([environ["wsgi.input"].read(4)])

    def caller(environ):
        return environ["wsgi.input"].read(4).decode()

    assert post(app, caller=caller).data == b"x" * size + b"body"
    assert (post(app, caller=caller).status_code, len(closed)) == (retry, 1)


def test_exc_info_replaces_the_status_and_is_a_crash(states):
    def app(environ, start_response):
        start_response("200 OK", [])
        try:
            raise OSError
        except OSError:
            start_response("503 Service Unavailable", [], sys.exc_info())
        return []

    assert (post(app, catches_exceptions=False).status_code, states()) == (503, ["in_doubt"])


def test_a_short_response_is_not_stored(states):
    post(lambda environ, start_response: start_response("200 OK", [("Content-Length", "9")]) and [b"half"])
    assert states() == ["in_doubt"]


def test_a_handler_that_takes_too_long_loses_its_lease_but_is_recorded(states):
    def app(environ, start_response):
        execution = environ["hapax.execution"]
        execution._give_up_at = execution._beat_at = 0
        start_response("200 OK", [])
        return [b"lost" if execution.wait_lost(30) else b"held"]

    assert (post(app).data, states()) == (b"lost", ["completed"])


def test_a_chunked_body_that_is_gone_does_not_count_as_empty(states):
    client = Client(IdempotencyMiddleware(Flask(__name__), caller=hapax.ONE_CALLER))
    headers = {"Idempotency-Key": "k", "Transfer-Encoding": "chunked"}
    assert (client.post(headers=headers, environ_overrides={"wsgi.input_terminated": True}).status_code, states()) == (400, [])


def test_a_late_status_does_not_release(states):
    def app(environ, start_response):
        start_response("201 Created", [])(b"paid")
        start_response("404 Not Found", [])
        return []

    with pytest.raises(RuntimeError, match="already started"):
        post(app)
    assert states() == ["in_doubt"]
