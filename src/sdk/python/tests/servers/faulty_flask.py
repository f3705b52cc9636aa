"""The faulty shop `flask`, which commits in `after_request`."""

from functools import partial

import faulty
from flask import Flask, Response, g, request

from hapax.flask import Idempotency

app = Flask(__name__)
Idempotency(app, **faulty.OPTIONS)
app.register_error_handler(faulty.Handled, lambda error: ("", error.answer))


def place():
    g.connection = faulty.connect()
    g.order = faulty.Order(request.headers["X-Order"], request.path, g.hapax, g.connection.execute)
    response = Response(status=g.order.place())
    if response.status_code == 201:
        response.call_on_close(partial(g.order.at, "answered"))
    return response


@app.after_request  # Registered first, so it runs last.
def hook(response):
    status = "order" in g and response.status_code == 201 and g.order.status_after("hook")
    return Response(status=status) if status else response


@app.after_request
def commit(response):
    if "order" in g and response.status_code == 201:
        if status := g.order.status_after("commit"):
            return Response(status=status)
        g.connection.commit()
    return response


@app.teardown_request
def close(error):
    if "connection" in g:
        g.connection.close()


@app.post("/streamed/orders")
def stream():
    return Response(faulty.Order(request.headers["X-Order"], request.path, g.hapax).events(), mimetype=faulty.EVENTS)


for path in faulty.PATHS:
    app.add_url_rule(path, path, place, methods=["POST"])
app.get("/rows/<name>")(faulty.rows)
app.get("/places")(lambda: faulty.PLACES)
