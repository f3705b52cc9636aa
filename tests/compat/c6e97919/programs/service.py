"""A service as a user of release 0.3.0 wrote it: `service.py PREFIX...`.

It checks the endings of `execute`, runs awkward requests with a key of each prefix, and starts a server for each middleware.
Then it prints one line, {"answers": {prefix: {case: {reply, value}}}, "ports": {middleware: port}}, and serves until its
standard input ends. A middleware named `hook` takes Stripe's events.

A handler appends its key to the file LEDGER, and answers with the status in the header `X-Status`. A 403 comes before that effect."""

import asyncio
import enum
import json
import os
import socket
import sys
import threading
import uuid
from collections.abc import Callable
from dataclasses import asdict, dataclass, is_dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from fractions import Fraction
from typing import Any, NamedTuple
from unittest import TestCase

import flask
import pydantic
import uvicorn
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import JsonResponse
from django.urls import re_path
from starlette.applications import Starlette
from starlette.responses import JSONResponse
from starlette.routing import Route
from werkzeug.serving import make_server

import hapax
import hapax.asgi
import hapax.flask
import hapax.wsgi


@dataclass(frozen=True)
class Order:
    id: str
    amount: Decimal


class Side(enum.Enum):
    BUY = "buy"


class Card(pydantic.BaseModel):
    number: str
    limit: Decimal | None = None


class Split(NamedTuple):
    payee: str
    cents: int


@dataclass
class Receipt:
    number: int
    amount: Decimal
    is_refund: bool = False


REQUESTS = {
    "model": Card(number="4242"),
    "tuple": Split("bob", 5),
    "dataclass": Order("é😀", Decimal("9.90")),
    "times": [date(2026, 1, 2), datetime(2026, 1, 2, microsecond=1, tzinfo=UTC), timedelta(days=1, microseconds=-1)],
    "texts": [uuid.UUID(int=1), Fraction(1, 3), Side.BUY],
    "numbers": [10**30 + 1, 1e16, 0.1, Decimal("1E+400")],
    "containers": {"set": {"b", "a"}, "map": {(1, 2): 3}, "$set": b"\xff"},
}
RESULTS = {"forms": [REQUESTS[name] for name in ("dataclass", "times", "texts", "numbers")], "bytes": b"\xff\x00", "none": None}
LOCATION = {"Location": "/charges/7"}
raises = TestCase().assertRaises


def failing(error: BaseException) -> Callable[[hapax.Run], int]:
    def work(run: hapax.Run) -> int:
        raise error

    return work


def check_endings() -> None:
    tenant = uuid.uuid4().hex
    client = hapax.Client(tenant=tenant, timeout=60)

    @hapax.idempotent("pay", client=client, key=lambda order: order.id, request=lambda order: order)
    def charge(order: Order) -> str:
        return uuid.uuid4().hex

    assert charge(Order("a", Decimal("9.90"))) == charge(Order("a", Decimal("9.9")))
    raises(hapax.Mismatch, charge, Order("a", Decimal(1)))
    raises(hapax.Rejected, client.execute, "pay", "b", 1, failing(hapax.Reject("declined")))
    raises(hapax.TryAgain, client.execute, "pay", "c", 1, failing(hapax.NothingHappened()))
    raises(OSError, client.execute, "pay", "c", 1, failing(OSError()))
    raises(hapax.InDoubt, client.execute, "pay", "c", 1, lambda run: 1)
    assert client.execute("pay", "c", 1, lambda run: 1, recover=lambda doubt: 7, recover_after=timedelta(0)).value == 7
    raises(hapax.Spent, client.execute, "pay", "old", 1, lambda run: 1, first_sent=datetime(2002, 1, 1, tzinfo=UTC))

    client.execute("sync", "e", 1, lambda run: 1, revision=7)
    raises(hapax.Superseded, client.execute, "sync", "e", 1, lambda run: 1, revision=6)
    raises(hapax.RevisionConflict, client.execute, "sync", "e", 1, lambda run: 1, revision=9, expect=8)

    async def previous(run: hapax.AsyncRun) -> int | None:
        return run.previous

    assert asyncio.run(hapax.AsyncClient(tenant=tenant).execute("sync", "e", 1, previous, revision=8, expect=7)).value == 7


def answers(prefix: str) -> dict[str, object]:
    client = hapax.Client(timeout=60)

    def execute(name: str, request: object, result: object) -> object:
        first, retry = (client.execute("python", f"{prefix}-{name}", request, lambda run: result) for _ in range(2))
        return {"reply": "replayed" if first.replayed else "fresh", "value": repr(retry.value)}

    def decorated(name: str, result: Any, returns: type) -> object:
        runs = []

        @hapax.idempotent("python", client=client, key=lambda key, order: key, request=lambda key, order: order)
        def charge(key: str, order: Order) -> returns:
            runs.append(key)
            return result

        charge(f"{prefix}-{name}", Order("a", Decimal("9.90")))
        retry = charge(f"{prefix}-{name}", Order("a", Decimal("9.90")))
        members = asdict(retry) if is_dataclass(retry) else dict(retry)
        return {"reply": "fresh" if runs else "replayed", "value": json.dumps(members, default=str, sort_keys=True)}

    typed = {
        "result-dataclass": decorated("result-dataclass", Receipt(0, Decimal("1.50")), Receipt),
        "result-model": decorated("result-model", Card(number="4242", limit=Decimal("1.50")), Card),
    }
    cases = {f"request-{name}": (it, uuid.uuid4().hex) for name, it in REQUESTS.items()}
    cases |= {f"result-{name}": (1, it) for name, it in RESULTS.items()}
    return typed | {name: execute(name, *it) for name, it in cases.items()}


def receipt() -> dict[str, str]:
    return {"receipt": uuid.uuid4().hex}


def pay(key: str | None, status: str | None) -> int:
    if status != "403":
        with open(os.environ["LEDGER"], "a") as ledger:
            ledger.write(f"{key}\n")
    return int(status or 201)


def paid(request: Any) -> int:
    return pay(request.headers.get("Idempotency-Key"), request.headers.get("X-Status"))


def plain(environ: Any, start_response: Any) -> list[bytes]:
    assert environ["hapax.execution"].token
    status = pay(environ.get("HTTP_IDEMPOTENCY_KEY"), environ.get("HTTP_X_STATUS"))
    start_response(f"{status} Status", [("Content-Type", "application/json"), *LOCATION.items()])
    return [json.dumps(receipt()).encode()]


def serve_wsgi(app: Any) -> int:
    server = make_server("127.0.0.1", 0, app, threaded=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_port


def serve_asgi(app: Any) -> int:
    listener = socket.create_server(("127.0.0.1", 0))
    threading.Thread(target=uvicorn.Server(uvicorn.Config(app, log_level="warning")).run, args=([listener],), daemon=True).start()
    return listener.getsockname()[1]


common: hapax.RouteOptions = {"strict": True, "outcomes": {403: "release"}, "ignore": ["/sent"]}
options: hapax.RouteOptions = {"caller": lambda request: request.headers.get("X-Merchant"), **common}
hook: hapax.RouteOptions = {"strict": True, "caller": hapax.ONE_CALLER, "operation": "hooks.python", "webhook": "stripe"}
METHODS = ["POST", "PUT"]

flask_app = flask.Flask(__name__)
flask_app.add_url_rule("/<path:rest>", "charge", lambda rest: (receipt(), paid(flask.request), LOCATION), methods=METHODS)
hapax.flask.Idempotency(flask_app, **options)

asgi_app = Starlette(routes=[Route("/{rest:path}", lambda it: JSONResponse(receipt(), paid(it), LOCATION), methods=METHODS)])
asgi_app.add_middleware(hapax.asgi.IdempotencyMiddleware, **options)

urlpatterns = [re_path("", lambda request: JsonResponse(receipt(), status=paid(request), headers=LOCATION))]
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], MIDDLEWARE=["hapax.django.IdempotencyMiddleware"], HAPAX=options)

check_endings()
ports = {
    "wsgi": serve_wsgi(hapax.wsgi.IdempotencyMiddleware(plain, caller=lambda it: it.get("HTTP_X_MERCHANT"), **common)),
    "hook": serve_wsgi(hapax.wsgi.IdempotencyMiddleware(plain, on_failure="in_doubt", verify=lambda *_: True, **hook)),
    "flask": serve_wsgi(flask_app),
    "django": serve_wsgi(get_wsgi_application()),
    "asgi": serve_asgi(asgi_app),
}
print(json.dumps({"answers": {prefix: answers(prefix) for prefix in sys.argv[1:]}, "ports": ports}), flush=True)
sys.stdin.read()
