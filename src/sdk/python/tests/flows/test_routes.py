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
urlpatterns = [path("pay", lambda request: django_response(*answer_of(settings.WORK(request.hapax))))]


def answer_of(value):
    """Work returns a body and a status, or the body of a 201."""
    return value if isinstance(value, tuple) else (value, 201)


def django_response(body, status):
    return HttpResponse(body, status=status)


def with_django(work, options):
    client = Client(raise_request_exception=False)

    @override_settings(ROOT_URLCONF=__name__, HAPAX=options, WORK=work)
    def post(body):
        response = client.post("/pay", body, content_type="text/plain", headers=KEY)
        return response.status_code, response.headers, response.content

    return post


def with_fastapi(work, options):
    def handle(request: fastapi.Request):
        return fastapi.Response(*answer_of(work(request.state.hapax)))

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
    app.post("/pay")(lambda: answer_of(work(flask.g.hapax)))
    return lambda body: of_werkzeug(app.test_client(), body)


def with_wsgi(work, options):
    def app(environ, start_response):
        body, status = answer_of(work(environ["hapax.execution"]))
        start_response(f"{status} Status", [])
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


class Shop:
    """Its flow fails once after its charge. Its handler answers its second call with `early`."""

    def __init__(self, early):
        self.early, self.calls, once = early, 0, fails(OSError())

        @hapax.flow("pay", key=lambda: "order-é", request=lambda: 1)
        def pay(run):
            run.step("psp", str)
            once()

        self.pay = pay

    def handle(self, _):
        self.calls += 1
        if self.calls == 2:
            return self.early()
        self.pay()
        return "paid"


@pytest.mark.parametrize("early", [402, 200])
def test_a_retry_that_does_not_reach_its_unfinished_flow_gets_409(serve, early):
    post = serve(Shop(lambda: ("early", early)).handle, only_flows=True)
    responses = [post(b"a") for _ in range(3)]
    assert [status for status, *_ in responses] == [409, 409, 201] and responses[1][1]["retry-after"] == "1"


@pytest.mark.parametrize(("early", "statuses"), [(402, [410, 201]), (200, [200, 200])])
def test_a_retry_is_not_refused_once_its_flow_has_succeeded(serve, early, statuses, monkeypatch):
    shop, warnings = Shop(lambda: ("early", early)), []
    monkeypatch.setattr("hapax._warnings.warn_once", warnings.append)
    post = serve(shop.handle, only_flows=True)
    assert post(b"a")[0] == 409
    shop.pay()
    assert [post(b"a")[0] for _ in range(2)] == statuses
    assert any("a retry got 410" in it for it in warnings) == (early == 402)


def test_a_stream_does_not_hide_an_unfinished_flow(serve):
    post = serve(Shop(lambda: ("x" * (300 << 10), 200)).handle, only_flows=True)
    assert [post(b"a")[0] for _ in range(3)] == [409, 409, 201]


def test_another_request_does_not_take_the_key_of_an_unfinished_flow(serve):
    shop = Shop(lambda: ("invalid", 400))
    post = serve(shop.handle, only_flows=True)
    statuses = [post(body)[0] for body in (b"a", b"")]
    shop.calls = 2
    assert [*statuses, post(b"a")[0]] == [409, 422, 201]


def test_a_flow_that_failed_before_its_first_step_overrules_nothing(serve):
    shop = Shop(lambda: ("early", 402))
    shop.pay = hapax.flow("pay")(lambda run: fails(OSError())())
    post = serve(shop.handle, only_flows=True)
    assert [post(b"a")[0] for _ in range(2)] == [500, 402]


def test_the_checkpoint_of_such_a_route_is_not_the_handlers(serve):
    def work(execution):
        with pytest.raises(TypeError, match="use a step"):
            execution.checkpoint("half")
        return "refused"

    assert serve(work, only_flows=True)(b"a")[::2] == (201, b"refused")


def test_a_flow_is_not_claimed_once_its_request_has_lost_the_lease(client, serve):
    def work(execution):
        client.call("release", "request", "k", token=str(execution.token), reason="frozen")
        return hapax.flow("pay")(lambda run: "paid")()

    assert serve(work, only_flows=True)(b"a")[0] == 503 and not list(client.records(operation="pay"))


def fastapi_app():
    app = fastapi.FastAPI()
    app.add_middleware(asgi.IdempotencyMiddleware, caller=hapax.ONE_CALLER, operation="request", only_flows=True,
                       retryable=[LookupError])
    app.add_exception_handler(LookupError, lambda *_: fastapi.Response(status_code=404))
    return app


@pytest.mark.parametrize("way", ["dependency", "retryable", "background"])
@pytest.mark.parametrize(("has_succeeded", "status"), [(False, 409), (True, 410)])
def test_a_response_that_is_not_recorded_is_overruled_too(way, has_succeeded, status):
    app, shop = fastapi_app(), Shop(None)

    def check():
        if shop.calls and way == "dependency":
            raise fastapi.HTTPException(403)
        yield

    @app.post("/pay", dependencies=[fastapi.Depends(check)])
    def handle(tasks: fastapi.BackgroundTasks):
        if not shop.calls:
            shop.handle(None)
        if way == "retryable":
            raise LookupError
        tasks.add_task(str)
        return fastapi.Response(status_code=402)

    assert asyncio.run(post_to_asgi(app, "/pay")).status == 409
    if has_succeeded:
        shop.pay()
    assert asyncio.run(post_to_asgi(app, "/pay")).status == status


def test_a_retry_gets_503_if_no_node_judges_its_response(monkeypatch):
    post = with_flask(Shop(lambda: ("early", 402)).handle, {"caller": hapax.ONE_CALLER, "operation": "request", "only_flows": True})
    call, outage = hapax.Client.call, fails(hapax.Unavailable({"reply": "unavailable"}))
    assert post(b"a")[0] == 409
    monkeypatch.setattr(hapax.Client, "call", lambda it, verb, **rest: (verb == "http/end" and outage()) or call(it, verb, **rest))
    assert post(b"a")[0] == 503


def test_the_checkpoint_names_concurrent_flows_once_and_as_many_as_fit(client):
    app, seen = fastapi_app(), []

    @hapax.flow("pay", key=lambda number: bytes([number]) * 255, tenant="acme")
    async def pay(number, run):
        return number

    @app.post("/pay", status_code=500)
    async def handle(request: fastapi.Request):
        seen.append(request.state.hapax.last_checkpoint)
        if len(seen) == 1:
            await asyncio.gather(*map(pay, [1, 2, 3, 1]))
        for number in range(4, 12) if len(seen) == 2 else ():
            await pay(number)

    for _ in range(3):
        asyncio.run(post_to_asgi(app, "/pay"))
    entries = [f"acme pay {f'{number:02x}' * 255}" for number in range(12)]
    assert sorted(seen[1]["hapax_flows"]) == entries[1:4] and seen[2] == {"hapax_flows": entries[5:]}


def test_a_background_task_may_call_a_flow_after_the_response_is_stored():
    app, effects = fastapi_app(), []
    pay = hapax.flow("pay")(lambda run: run.step("psp", effects.append))

    @app.post("/pay")
    def handle(tasks: fastapi.BackgroundTasks):
        tasks.add_task(pay)

    assert (asyncio.run(post_to_asgi(app, "/pay")).status, len(effects)) == (200, 1)
