import io
from datetime import timedelta

import pytest
from flask import Blueprint, Flask, g, redirect, request, send_file, stream_with_context
from werkzeug.exceptions import HTTPException, InternalServerError, TooManyRequests

import hapax
from hapax.flask import Idempotency

KEY = {"Idempotency-Key": "k"}


def app_of(view, **options):
    app = Flask(__name__)
    Idempotency(app, **{"caller": hapax.ONE_CALLER, **options})
    app.add_url_rule("/", "charge", view, methods=["POST"])
    return app


def test_a_blueprint_authenticates_first_and_may_parse_the_form():
    app, shop = app_of(str, caller=lambda request: g.merchant), Blueprint("shop", __name__)

    @shop.before_request
    def authenticate():
        g.merchant = request.form["merchant"]
        return None if "Authorization" in request.headers else ("", 401)

    shop.post("/shop")(lambda: request.get_data())
    app.register_blueprint(shop)

    def post(amount, **headers):
        return app.test_client().post("/shop", data={"merchant": "m", "amount": amount}, headers=KEY | headers)

    assert post(1, Authorization="a").data == b"merchant=m&amount=1"
    assert (post(1).status_code, post(2, Authorization="a").status_code) == (401, 422)


def test_a_body_that_is_gone_does_not_count_as_empty(states):
    app = app_of(str)
    app.url_value_preprocessor(lambda *_: request.form)
    assert (app.test_client().post(data={"amount": 1}, headers=KEY).status_code, states()) == (500, [])


def test_the_applications_own_limit_still_holds(states):
    app = app_of(str)
    app.config["MAX_CONTENT_LENGTH"] = 2
    assert (app.test_client().post(data="abc", headers=KEY).status_code, states()) == (413, [])


@pytest.mark.parametrize(("error", "status", "state"), [
    (InternalServerError(), 500, "in_doubt"), (TooManyRequests(), 429, "in_doubt"), (OSError(), 402, "completed"),
    (OSError(), 503, "in_doubt"), (ConnectionRefusedError(), 502, "open"), (InternalServerError(), 302, "in_doubt"),
    (HTTPException(response=redirect("/paid")), 302, "completed"),
])
def test_handled_exceptions(states, error, status, state):
    def charge():
        raise error

    app = app_of(charge, retryable=ConnectionRefusedError)
    app.register_error_handler(Exception, lambda _: ("", status))
    assert (app.test_client().post(headers=KEY).status_code, states()) == (status, [state])


@pytest.mark.parametrize("size", [10, 600_000])
@pytest.mark.parametrize("respond", [
    lambda file: send_file(file, "text/plain"),
    lambda file: stream_with_context(lines(file)),
])
def test_streams_arrive_whole_and_are_closed(respond, size):
    data = b"123456789\n" * (size // 10)
    file = io.BytesIO(data)
    assert app_of(lambda: respond(file)).test_client().post(headers=KEY, buffered=True).data == data
    assert file.closed


def lines(file):
    with file:
        while request.path and (chunk := file.read(100_000)):
            yield chunk


def test_after_request_sees_accept_encoding_and_replays():
    app = app_of(lambda: str(request.accept_encodings))
    app.after_request(lambda response: app.make_response(f"{response.data.decode()}/{request.accept_encodings}"))
    for encoding in ("gzip", "br"):
        assert app.test_client().post(headers={**KEY, "Accept-Encoding": encoding}).text == f"/{encoding}"


def test_recover_may_reject(hapax_client):
    def recover(request, doubt):
        raise hapax.Reject(("declined", 403))

    route = {"operation": "charges", "recover": recover, "recover_after": timedelta(0)}
    client = app_of(lambda: 1 / 0, routes={"charge": route}).test_client()
    assert [client.post(headers=KEY).status_code for _ in range(2)] == [500, 403]
    assert [row["outcome"] for row in hapax_client.records()] == ["rejected"]


def test_routes_name_endpoints():
    assert app_of(lambda: repr(g.hapax), routes={"charge": hapax.EXEMPT}).test_client().post().text == "None"
    app = app_of(str, routes={"chrage": hapax.EXEMPT})
    app.testing = True
    with pytest.raises(RuntimeError, match="already has"):
        Idempotency(app, caller=hapax.ONE_CALLER)
    with pytest.raises(ValueError, match="chrage"):
        app.test_client().post()


def test_an_optional_key_from_the_path_needs_its_parameter():
    assert app_of(str, key_from="path:id", required=False).test_client().post().status_code == 500
