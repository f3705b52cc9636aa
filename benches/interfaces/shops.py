"""The same service in each of Python's frameworks. It answers with the order, and has the middleware if `PROTECTED` is set."""

import json
import os
from importlib import import_module
from typing import Any

IS_PROTECTED = "PROTECTED" in os.environ
urlpatterns: list[Any] = []


def _options(route: str) -> dict[str, Any]:
    return {"caller": lambda _: "m-1", "routes": {route: {"operation": "payments.charge"}}}


def fastapi() -> Any:
    app, responses = import_module("fastapi").FastAPI(), import_module("fastapi.responses")

    async def charge(request: Any) -> Any:
        return responses.JSONResponse(await request.json(), 201)

    app.add_route("/charges", charge, ["POST"])
    if IS_PROTECTED:
        app.add_middleware(import_module("hapax.asgi").IdempotencyMiddleware, **_options("/charges"))
    return app


def flask() -> Any:
    package = import_module("flask")
    app = package.Flask(__name__)
    if IS_PROTECTED:
        import_module("hapax.flask").Idempotency(app, **_options("charge"))
    app.add_url_rule("/charges", "charge", lambda: (package.request.json, 201), methods=["POST"])
    return app


def django() -> Any:
    import_module("django.conf").settings.configure(
        ROOT_URLCONF=__name__, ALLOWED_HOSTS=["127.0.0.1"], MIDDLEWARE=["hapax.django.IdempotencyMiddleware"] * IS_PROTECTED,
        HAPAX=_options("charge"))
    respond, path = import_module("django.http").JsonResponse, import_module("django.urls").path
    urlpatterns.append(path("charges", lambda it: respond(json.loads(it.body), status=201), name="charge"))
    return import_module("django.core.wsgi").get_wsgi_application()
