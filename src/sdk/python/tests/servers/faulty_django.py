"""The faulty shops `django`, `django-async`, `rest-framework` and `ninja`. All commit with `ATOMIC_REQUESTS`."""

import faulty
from asgiref.sync import sync_to_async
from django.conf import settings
from django.core.asgi import get_asgi_application
from django.core.wsgi import get_wsgi_application
from django.db import connection, transaction
from django.http import HttpResponse, JsonResponse, StreamingHttpResponse
from django.urls import path
from django.utils.deprecation import MiddlewareMixin

settings.configure(
    SECRET_KEY="for tests",
    ROOT_URLCONF=__name__,
    LOGGING_CONFIG=None,
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": faulty.DATABASE, "ATOMIC_REQUESTS": True,
                           "OPTIONS": {"timeout": faulty.BUSY_TIMEOUT_S, "init_command": "PRAGMA synchronous = OFF"}}},
    MIDDLEWARE=[f"{__name__}.Hook", "hapax.django.IdempotencyMiddleware"],
    REST_FRAMEWORK={"DEFAULT_AUTHENTICATION_CLASSES": [], "UNAUTHENTICATED_USER": None, "EXCEPTION_HANDLER": f"{__name__}.handle"},
    HAPAX=faulty.OPTIONS,
)
urlpatterns = [
    path("places", lambda request: JsonResponse(faulty.PLACES, safe=False)),
    path("rows/<name>", lambda request, name: JsonResponse(faulty.rows(name))),
]


class Paid(HttpResponse):
    status_code = 201

    def close(self):
        super().close()
        self.order.at("answered")


class Hook(MiddlewareMixin):
    def process_response(self, request, response):
        status = isinstance(response, Paid) and response.order.status_after("hook")
        return HttpResponse(status=status) if status else response

    def process_exception(self, request, error):
        return HttpResponse(status=error.answer) if isinstance(error, faulty.Handled) else None


def order_of(request):
    return faulty.Order(request.headers["X-Order"], request.path, request.hapax, lambda sql: connection.cursor().execute(sql))


def place(request):
    order = order_of(request)
    if (status := order.place()) != 201:
        transaction.set_rollback(True)
        return HttpResponse(status=status)
    order.at("commit")
    response = Paid()
    response.order = order
    return response


def handle(error, context=None):
    """The catch-all of REST framework and Ninja. It runs inside the transaction."""
    transaction.set_rollback(True)
    return HttpResponse(status=error.answer if isinstance(error, faulty.Handled) else 500)


def events(order):
    yield b"data: start\n\n"
    transaction.atomic(order.place_in_stream)()
    yield b"data: paid\n\n"


async def async_events(order):
    yield b"data: start\n\n"
    await sync_to_async(transaction.atomic(order.place_in_stream))()
    yield b"data: paid\n\n"


def stream(request, source=events):
    return StreamingHttpResponse(source(order_of(request)), content_type=faulty.EVENTS)


def route(place, stream, **arguments):
    urlpatterns.extend(path(name[1:], place, name=name) for name in faulty.PATHS)
    urlpatterns.append(path("streamed/orders", stream, arguments))


def wsgi():
    route(place, stream)
    return get_wsgi_application()


def asgi():
    route(place, stream, source=async_events)
    return get_asgi_application()


def rest_framework():
    from rest_framework.decorators import api_view  # It reads the settings.

    route(api_view(["POST"])(place), api_view(["POST"])(stream))
    return get_wsgi_application()


def ninja():
    from ninja import NinjaAPI  # It reads the settings.

    api = NinjaAPI(urls_namespace="api")
    api.add_exception_handler(Exception, lambda request, error: handle(error))
    for number, name in enumerate(faulty.PATHS):
        api.post(name, url_name=name, operation_id=f"place{number}")(lambda request: place(request))
    api.post("/streamed/orders")(lambda request: stream(request))
    urlpatterns.append(path("", api.urls))
    return get_wsgi_application()
