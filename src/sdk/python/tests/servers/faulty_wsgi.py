"""The faulty shop `wsgi`: no framework, and a transaction inside the middleware."""

import contextlib
import json
import sys
from functools import partial

import faulty
from werkzeug.wsgi import ClosingIterator

from hapax.wsgi import IdempotencyMiddleware


def order_of(environ):
    return faulty.Order(environ.get("HTTP_X_ORDER"), environ["PATH_INFO"], environ.get("hapax.execution"))


def shop(environ, start_response):
    path, order = environ["PATH_INFO"], order_of(environ)
    if environ["REQUEST_METHOD"] == "GET":
        start_response("200 OK", [("Content-Type", "application/json")])
        return [json.dumps(faulty.PLACES if path == "/places" else faulty.rows(path.removeprefix("/rows/"))).encode()]
    if path == "/streamed/orders":
        start_response("200 OK", [("Content-Type", faulty.EVENTS)])
        return order.events()

    try:
        status = place(order)
    except faulty.Handled as error:
        start_response(f"{error.answer} Handled", [], sys.exc_info())
        return []
    start_response(f"{status} As Instructed", [])
    return ClosingIterator([], [partial(order.at, "answered")] if status == 201 else [])


def place(order):
    with contextlib.closing(faulty.connect()) as connection:
        order.execute = connection.execute
        if (status := order.place()) == 201:
            order.at("commit")
            connection.commit()
        return status


def app(environ, start_response):
    def start(status, headers, exc_info=None):
        is_paid = status.startswith("201") and "idempotent-replayed" not in dict(headers)
        other = is_paid and order_of(environ).status_after("hook")
        return start_response(f"{other} As Instructed" if other else status, headers, exc_info)

    return protected(environ, start)


protected = IdempotencyMiddleware(shop, **faulty.OPTIONS)
