"""A Flask service behind the middleware, whose answers are those of the service at `SERVICE`."""

import contextlib
import http.client
import os
from urllib.parse import urlencode, urlsplit

from flask import Flask, Response, request

from hapax.flask import Idempotency

app = Flask(__name__)
Idempotency(app, caller=lambda request: "m-1", routes={"charge": {"operation": "payments.charge"}})


@app.post("/v1/charges")
def charge() -> Response:
    with contextlib.closing(http.client.HTTPConnection(urlsplit(os.environ["SERVICE"]).netloc, timeout=30)) as service:
        service.request("POST", "/v1/charges", urlencode(request.form))
        answer = service.getresponse()
        return Response(answer.read(), answer.status, answer.getheaders())
