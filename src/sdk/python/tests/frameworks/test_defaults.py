"""The obvious set-up of each framework, with no option: it pays once, or it does not start."""

import asyncio
import hashlib
from datetime import timedelta

import ledger
import pytest
from django.test import override_settings
from fastapi import APIRouter, Depends, FastAPI, HTTPException, Response
from flask import Blueprint, Flask
from test_fastapi import app_of, call

import hapax
from hapax._http.django_settings import check_settings
from hapax.flask import Idempotency
from hapax.wsgi import IdempotencyMiddleware

KEY = {"Idempotency-Key": "k"}
RECOVER = {"recover": lambda request, doubt: {"id": "the charge"}, "recover_after": timedelta(0)}
HOOK = {"webhook": "github", "operation": "hooks"}


def shop(view, **options):
    app = Flask(__name__)
    app.route("/", methods=["POST", "PUT", "DELETE"], endpoint="pay")(view)
    Idempotency(app, **{"caller": hapax.ONE_CALLER, **options})
    return app.test_client()


@pytest.mark.parametrize("status", [401, 403, 404, 409, 413, 429, 503])
def test_no_status_after_a_payment_pays_again(status):
    paid = []
    client = shop(lambda: paid.append(1) or ("", status))
    for _ in range(2):
        client.post("/", headers=KEY)
    assert paid == [1]


def test_a_challenge_does_not_release_after_the_handler_has_called_execute(hapax_client):
    mails = []

    def pay():
        mails.append(1)
        hapax_client.execute("charge", "order-1", 1, lambda run: 7)
        return "", 401, {"WWW-Authenticate": "Bearer"}

    client = shop(pay)
    assert ([client.post("/", headers=KEY).status_code for _ in range(2)], mails) == ([401, 401], [1])


@pytest.mark.parametrize("options", [{}, {"methods": ["POST"]}, {"methods": ["POST"], "key_from": "json:/id"}])
@pytest.mark.parametrize("method", ["PUT", "DELETE"])
def test_every_unsafe_method_honours_a_key(options, method):
    paid = []
    client = shop(lambda: paid.append(1) or "", **options)
    assert ([client.open("/", method=method, headers=KEY).status_code for _ in range(2)], paid) == ([200, 200], [1])


def test_the_lookup_for_a_charge_does_not_judge_the_refund_at_its_path():
    client = shop(lambda: 1 / 0, routes={"pay": {**RECOVER, "operation": "charges"}})
    assert [client.delete("/", headers=KEY).status_code for _ in range(2)] == [500, 409]


def test_a_renewed_token_does_not_pay_again(logged):
    paid = []
    client = shop(lambda: paid.append(1) or "", caller=lambda request: request.headers["Authorization"])
    for claims in ("eyJleHAiOjF9", "eyJleHAiOjJ9"):
        assert client.post("/", headers={**KEY, "Authorization": f"Bearer e30.{claims}.c2ln"}).json["field"] == "caller"
    assert (paid, logged("return the client's id"), logged("c2ln")) == ([], 1, 0)


def test_the_log_does_not_show_the_hash_of_a_credential(logged):
    shop(lambda: 1 / 0, caller=lambda request: "Basic YTpi").post("/", headers=KEY)
    assert (logged("/~hash, key 'k'"), logged(hashlib.sha256(b"Basic YTpi").hexdigest())) == (1, 0)


@pytest.mark.parametrize(("options", "remedy"), [
    ({"strict": False}, "Hapax-Outcome"), ({"shed_within_ms": 0}, "Hapax-Outcome"),
    ({**HOOK, "on_failure": "retry"}, "give the sender's secret"), ({**HOOK, "secret": ""}, "not empty"),
    ({**HOOK, "secret": "s", "unavailable": "pass"}, "use verify"), ({**HOOK, "secret": "s", "required": False}, "use verify"),
    ({**RECOVER, "operation": "charges"}, "one entry of routes"), ({"routes": {"pay": RECOVER}}, "an operation of its own"),
    ({"routes": {"pay": {**RECOVER, "operation": "a"}, "refund": {"operation": "a"}}}, "an operation of its own"),
    ({"routes": {"api.*": {**RECOVER, "operation": "a"}}}, "without a wildcard"),
])
def test_an_unsafe_set_up_does_not_start(options, remedy):
    with pytest.raises(ValueError, match=remedy):
        shop(lambda: "", **options)


@pytest.mark.parametrize("options", [{}, ledger.HOOK])
def test_work_that_fails_after_the_response_leaves_doubt(states, options):
    app = Flask(__name__)

    @app.post("/")
    def pay():
        response = app.make_response("")
        response.call_on_close(lambda: 1 / 0)
        return response

    Idempotency(app, caller=hapax.ONE_CALLER, **options)
    response = app.test_client().post("/", headers=KEY)
    with pytest.raises(ZeroDivisionError):
        response.close()
    assert (response.status_code, states()) == (200, ["in_doubt"])


def test_a_wsgi_application_may_commit_when_its_response_is_closed(states):
    class Committing(list):
        def close(self):
            raise OSError

    def app(environ, start_response):
        start_response("201 Created", [])
        return Committing([b"credited"])

    environ = {"REQUEST_METHOD": "POST", "HTTP_HOST": "localhost", "HTTP_IDEMPOTENCY_KEY": "k"}
    with pytest.raises(OSError):
        IdempotencyMiddleware(app, caller=hapax.ONE_CALLER)(environ, lambda *_: None).close()
    assert states() == ["in_doubt"]


def test_one_step_of_a_handler_does_not_release():
    paid = []

    async def fee():
        raise hapax.NothingHappened

    async def pay():
        await asyncio.gather(asyncio.to_thread(paid.append, 1), fee())

    app = app_of(pay)
    app.add_exception_handler(hapax.NothingHappened, lambda *_: Response(status_code=400))
    assert ([call(app).status for _ in range(2)], paid) == ([400, 409], [1])


@pytest.mark.parametrize(("place", "state"), [("dependency", "open"), ("handler", "completed")])
def test_only_a_refusal_before_the_handler_releases(states, place, state):
    def refuse():
        raise HTTPException(403)

    assert (call(app_of(refuse if place == "handler" else lambda _=Depends(refuse): 7)).status, states()) == (403, [state])  # noqa: B008


@pytest.mark.parametrize("make", [FastAPI, APIRouter, lambda: Flask(__name__), lambda: Blueprint("api", __name__)])
def test_the_decorator_above_a_route_is_refused(make):
    app, once = make(), hapax.idempotent("charge", key=str, request=str)
    app.post("/right")(once(lambda order: order))
    with pytest.raises(TypeError, match="goes below"):
        @once
        @app.post("/wrong")
        def pay(order: str):
            return order


def test_djangos_setting_without_the_middleware_is_refused():
    with override_settings(HAPAX={"caller": hapax.ONE_CALLER}, MIDDLEWARE=[]):
        assert ["protects nothing" in it.msg for it in check_settings()] == [True]
