"""When the claim of a Flask request ends."""

import contextlib
import sqlite3

import ledger
import pytest
from flask import Flask, Response, after_this_request, stream_with_context
from test_flask import KEY, app_of

import hapax.flask


def post(app, **options):
    return app.test_client().post(headers=KEY, **options)


@pytest.mark.parametrize("hook", ["after_request", "after_this_request", "teardown_request", "teardown_appcontext"])
@pytest.mark.parametrize(("statement", "options", "state"), [
    (ledger.CREDIT, {}, "completed"), (ledger.BAD_CREDIT, {}, "in_doubt"), (ledger.BAD_CREDIT, ledger.HOOK, "open"),
], ids=["committed", "failed", "failed webhook"])
def test_the_commit_comes_before_the_record(states, hook, statement, options, state):
    database = ledger.connect()

    def commit(argument):
        database.commit()
        return argument

    def credit():
        database.execute(statement)
        if hook == "after_this_request":
            after_this_request(commit)
        return "paid"

    app = app_of(credit, **options)
    app.register_error_handler(500, lambda _: ("", 302))
    if hook != "after_this_request":
        getattr(app, hook)(commit)
    with contextlib.suppress(sqlite3.IntegrityError):
        assert (post(app).status_code == 200) == (state == "completed")
    assert states() == [state]


def test_a_success_that_a_wrapper_repeats_is_in_doubt(states):
    database = ledger.connect()
    app = Flask(__name__)
    app.post("/")(lambda: str(database.execute(ledger.BAD_CREDIT).rowcount))
    inner = app.wsgi_app

    def retry_commit(environ, start_response):
        with contextlib.suppress(sqlite3.IntegrityError), database:
            return inner(environ, start_response)
        with database:
            return inner(environ, start_response)

    app.wsgi_app = retry_commit
    hapax.flask.Idempotency(app, caller=hapax.ONE_CALLER)
    assert (post(app).status_code, states()) == (409, ["in_doubt"])


@pytest.mark.parametrize(("status", "state"), [(302, "in_doubt"), (304, "completed")])
def test_a_hook_cannot_redirect_a_success(states, status, state):
    app = app_of(str)
    app.after_request(lambda _: Response(status=status))
    assert (post(app).status_code, states()) == (status, [state])


def test_a_success_that_a_hook_replaces_is_in_doubt(states):
    app = app_of(str)
    app.after_request(lambda _: Response(status=401))
    assert (post(app).status_code, states()) == (401, ["in_doubt"])


def test_a_stream_that_a_hang_up_cancels(states):
    response = post(app_of(lambda: Response(stream_with_context(iter("ab")), mimetype="text/event-stream")))
    assert states() == ["claimed"]
    response.close()
    assert states() == ["in_doubt"]


def test_a_request_that_bypasses_the_wsgi_application_is_recorded(states):
    app = app_of(str)
    with app.test_request_context(method="POST", headers=KEY):
        app.full_dispatch_request()
    assert states() == ["completed"]
