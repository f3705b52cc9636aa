import gzip

import pytest
from asgiref.sync import async_to_sync
from django.conf import settings
from django.core import checks
from django.core.exceptions import ImproperlyConfigured, PermissionDenied
from django.http import Http404, HttpResponse
from django.test import AsyncClient, Client, override_settings
from django.urls import include, path
from django.utils.asyncio import async_unsafe
from django.utils.deprecation import MiddlewareMixin

import hapax

ERRORS = {"missing": Http404, "declined": KeyError, "timeout": TimeoutError, "refused": ConnectionRefusedError}


def echo(request):
    return HttpResponse(request.POST.get("amount", "x" * 1000))


def fail(request, name):
    if name in ERRORS:
        raise ERRORS[name]


@async_unsafe  # As the ORM is.
def merchant(request):
    if "Revoked" in request.headers:
        raise PermissionDenied
    return 7


class Errors(MiddlewareMixin):
    def process_exception(self, request, error):
        status = {KeyError: 402, TimeoutError: 503}.get(type(error))
        return status and HttpResponse(status=status)


urlpatterns = [path("", echo), path("fail/<name>", fail), path("admin/", include(([path("", echo, name="index")], "admin")))]
SETTINGS = override_settings(
    ROOT_URLCONF=__name__,
    MIDDLEWARE=["django.middleware.gzip.GZipMiddleware", "django.middleware.csrf.CsrfViewMiddleware", f"{__name__}.Errors",
                "hapax.django.IdempotencyMiddleware"],
    HAPAX={"caller": f"{__name__}.merchant", "retryable": ConnectionRefusedError, "routes": {"admin:*": hapax.EXEMPT}},
)


@pytest.fixture(autouse=True)
def project():
    with SETTINGS:
        yield


@pytest.fixture(params=[Client, AsyncClient])
def post(request):
    client, token = request.param(enforce_csrf_checks=True, raise_request_exception=False), "a" * 32
    client.cookies["csrftoken"] = token
    send = client.post if request.param is Client else async_to_sync(client.post)
    return lambda url="/", data=None, **more: send(url, data, headers={"Idempotency-Key": "k", "X-CSRFToken": token, **more})


def test_a_multipart_form_counts_although_csrf_parses_it(post):
    assert post("/", {"amount": 1}).content == b"1"
    assert post("/", {"amount": 1})["Idempotent-Replayed"] == "true"
    assert post("/", {"amount": 2}).status_code == 422


def test_csrf_and_caller_guard_replays(post):
    assert [post(**headers).status_code for headers in ({}, {"X-CSRFToken": "b" * 32}, {"Revoked": "1"})] == [200, 403, 403]


@pytest.mark.parametrize(("name", "status", "state"), [
    ("missing", 404, "completed"), ("declined", 402, "completed"), ("timeout", 503, "in_doubt"), ("refused", 500, "open"),
    ("returns-none", 500, "in_doubt"),
])
def test_exceptions(post, states, name, status, state):
    assert (post(f"/fail/{name}").status_code, states()) == (status, [state])


def test_compression_outside_follows_each_client(post):
    assert gzip.decompress(post(**{"Accept-Encoding": "gzip"}).content) == post().content


def test_an_exempt_namespace_takes_large_bodies(post, states):
    assert (post("/admin/", {"file": "x" * (2 << 20)}).status_code, states()) == (200, [])


@pytest.mark.parametrize("options", [{}, {"caller": str, "routes": {"admin:idnex": {}}}])
def test_settings_are_checked_at_the_start(options):
    with override_settings(HAPAX=options), pytest.raises(ImproperlyConfigured, match="HAPAX"):
        Client().handler.load_middleware()
    with override_settings(HAPAX=options):
        assert [error.id for error in checks.run_checks()] == ["hapax.E001"]


def test_a_5xx_is_a_crash_where_a_later_middleware_may_hide_its_exception(post, states):
    with override_settings(MIDDLEWARE=settings.MIDDLEWARE[::-1]):
        assert (post("/fail/timeout").status_code, states()) == (503, ["in_doubt"])
