"""A Flask service behind the middleware, whose answers are those of the service at `SERVICE`."""

import os

import requests
from flask import Flask, Response, request

from hapax.flask import Idempotency

app = Flask(__name__)
Idempotency(app, caller=lambda request: "m-1", routes={"charge": {"operation": "payments.charge"}})


@app.post("/v1/charges")
def charge() -> Response:
    answer = requests.post(os.environ["SERVICE"] + "/v1/charges", data=request.form, timeout=30)
    return Response(answer.content, answer.status_code, dict(answer.headers))
