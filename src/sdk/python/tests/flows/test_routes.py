"""The options `only_flows` and `repeat_within` in each middleware."""

import asyncio
import contextlib

import fastapi
import flask
import pytest
from asgi_client import post as post_to_asgi
from django.conf import settings
from django.http import HttpResponse
from django.test import Client, override_settings
from django.urls import path
from support import Provider, fails, wait_for
from werkzeug.test import Client as WsgiClient

import hapax
from hapax import asgi, wsgi
from hapax.flask import Idempotency

KEY = {"Idempotency-Key": "k"}
urlpatterns = [path("pay", lambda request: HttpResponse(settings.WORK(request.hapax), status=201))]


def with_django(work, options):
    client = Client(raise_request_exception=False)

    @override_settings(ROOT_URLCONF=__name__, HAPAX=options, WORK=work)
    def post(body):
        response = client.post("/pay", body, content_type="text/plain", headers=KEY)
        return response.status_code, response.headers, response.content

    return post


def with_fastapi(work, options):
    def handle(request: fastapi.Request):
        return fastapi.Response(work(request.state.hapax), 201)

    app = fastapi.FastAPI()
    app.add_middleware(asgi.IdempotencyMiddleware, **options)
    app.post("/pay")(handle)

    def send(body):
        try:
            response = asyncio.run(post_to_asgi(app, "/pay", body))
        except OSError:
            return 500, {}, b""
        return response.status, dict(response.headers), response.body

    return send


def with_flask(work, options):
    app = flask.Flask(__name__)
    Idempotency(app, **options)
    app.post("/pay")(lambda: (work(flask.g.hapax), 201))
    return lambda body: of_werkzeug(app.test_client(), body)


def with_wsgi(work, options):
    def app(environ, start_response):
        body = work(environ["hapax.execution"])
        start_response("201 Created", [])
        return [body.encode()]

    return lambda body: of_werkzeug(WsgiClient(wsgi.IdempotencyMiddleware(app, **options)), body)


def of_werkzeug(client, body):
    try:
        with client.post("/pay", data=body, headers=KEY) as response:
            return response.status_code, response.headers, response.data
    except OSError:
        return 500, {}, b""


@pytest.fixture(params=[with_django, with_fastapi, with_flask, with_wsgi])
def serve(request):
    return lambda work, **options: request.param(work, {"caller": hapax.ONE_CALLER, "operation": "request", **options})


@pytest.mark.parametrize("catches", [True, False])
def test_a_client_gets_409_until_a_worker_has_finished_the_flow(client, serve, catches):
    effects, once = [], fails(OSError())

    @hapax.flow("pay")
    def flow(number, run):
        run.step("first", effects.append)
        once()
        return f"paid {number}"

    def work(_):
        with contextlib.suppress(*[Exception] * catches):
            return flow(len(effects))
        return "sorry"

    post = serve(work, only_flows=True)
    status, headers, _ = post(b"a")
    assert (status, headers["retry-after"]) == (409, "1") and "hapax-outcome" not in headers
    assert post(b"b")[0] == 422
    with hapax.Worker([flow]):
        wait_for(client, "k", "completed")
    assert [post(b"a")[::2] for _ in range(2)] == [(201, b"paid 0")] * 2 and len(effects) == 1


def test_a_failure_outside_the_flow_leaves_no_doubt(serve):
    effects, once = [], fails(OSError())
    flow = hapax.flow("pay")(lambda run: run.step("first", effects.append) or "paid")
    post = serve(lambda _: [flow(), once()][0], only_flows=True)
    assert ([post(b"a")[0] for _ in range(2)], len(effects)) == ([500, 201], 1)


def test_a_flow_without_a_key_needs_the_option_and_runs_once_in_a_request(serve):
    errors, flow = [], hapax.flow("pay")(lambda run: "paid")

    def work(_):
        try:
            return flow() + flow()
        except (ValueError, RuntimeError) as error:
            errors.append(str(error))
            return ""

    serve(work, operation="other")(b"a")
    serve(work, only_flows=True)(b"a")
    assert "only_flows=True" in errors[0] and "a second call" in errors[1]


def test_a_handler_with_a_window_runs_again_with_the_same_key(serve):
    provider, lose = Provider(), fails(OSError())
    post = serve(lambda run: [str(provider.charge(run.step_key)), lose()][0], repeat_within="23h")
    assert ([post(b"a")[0] for _ in range(3)], list(provider.calls.values())) == ([500, 201, 201], [2])


def test_a_flow_with_the_operation_of_its_route_is_refused_at_once(serve):
    errors, flow = [], hapax.flow("request", wait_ms=0)(lambda run: "paid")

    def work(_):
        with pytest.raises(ValueError, match="another operation") as caught:
            flow()
        errors.append(caught.value)
        return ""

    serve(work, only_flows=True)(b"a")
    assert len(errors) == 1


def test_a_handler_that_gives_up_on_its_flow_has_no_last_word():
    has_begun, may_end = asyncio.Event(), asyncio.Event()

    async def charge(_):
        has_begun.set()
        await may_end.wait()

    @hapax.flow("pay")
    async def flow(run):
        await run.step("psp", charge)

    app = fastapi.FastAPI()
    app.add_middleware(asgi.IdempotencyMiddleware, caller=hapax.ONE_CALLER, operation="request", only_flows=True)

    @app.post("/pay")
    async def handle():
        paying = asyncio.ensure_future(flow())
        await has_begun.wait()
        try:
            await asyncio.wait_for(paying, None if may_end.is_set() else 0.01)
        except TimeoutError:
            return fastapi.Response(status_code=402)
        return fastapi.Response(status_code=201)

    async def send_twice():
        first = await post_to_asgi(app, "/pay", b"a")
        may_end.set()
        return [first.status, (await post_to_asgi(app, "/pay", b"a")).status]

    assert asyncio.run(send_twice()) == [409, 201]


@pytest.mark.parametrize(("member", "error", "status"), [
    ("complete", hapax.Unavailable({"reply": "unavailable"}), 409), ("flow", hapax.HapaxError({"reply": "forbidden"}), 503),
])
def test_a_flow_whose_end_or_claim_fails_leaves_its_handler_no_last_word(monkeypatch, member, error, status):
    call = hapax.Client.call

    def refuse(*subject, **members):
        if member in members and (member == "flow" or not members.get("timeout")):  # Late tries at an end get through.
            raise error
        return call(*subject, **members)

    @hapax.flow("pay")
    def flow(run):
        run.step("psp", str)

    def work(_):
        with contextlib.suppress(hapax.HapaxError):
            flow()
        return "sorry"

    monkeypatch.setattr(hapax.Client, "call", refuse)
    assert with_flask(work, {"caller": hapax.ONE_CALLER, "operation": "request", "only_flows": True})(b"a")[0] == status
