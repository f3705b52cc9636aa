"""What happens inside Django's views: REST framework, Ninja, and the check for a login."""

from types import SimpleNamespace

import pytest
from django.contrib.auth.decorators import login_required, permission_required
from django.contrib.auth.mixins import LoginRequiredMixin
from django.core.exceptions import ImproperlyConfigured
from django.http import HttpResponse, HttpResponseRedirect
from django.test import Client, override_settings
from django.urls import path
from django.utils.decorators import method_decorator
from django.views import View
from ninja import NinjaAPI
from ninja.errors import HttpError
from ninja.throttling import BaseThrottle
from rest_framework.exceptions import NotFound, PermissionDenied, Throttled
from rest_framework.permissions import BasePermission
from rest_framework.response import Response
from rest_framework.views import APIView

import hapax


class RateLimitError(Exception):
    http_status = 429


ERRORS = {"reset": ConnectionResetError, "limit": RateLimitError, "nothing": hapax.NothingHappened,
          "refused": ConnectionRefusedError, "late": Throttled, "denied": PermissionDenied}


def status_of(error):
    return getattr(error, "http_status", None) or getattr(error, "status_code", 503)


class Full(BaseThrottle):
    def allow_request(self, request, view=None):
        return "throttled" not in request.path


class Members(BasePermission):
    def has_permission(self, request, view):
        return "stranger" not in request.path


class Api(APIView):
    authentication_classes, throttle_classes, permission_classes = (), (Full,), (Members,)

    def post(self, request, name):
        if name == "passed-on":
            raise Throttled from RateLimitError()
        raise ERRORS.get(name, NotFound)

    def get_exception_handler(self):
        return lambda error, context: Response(status=status_of(error))


api = NinjaAPI(urls_namespace="ninja")
for kind in (Exception, HttpError):
    api.add_exception_handler(kind, lambda request, error: HttpResponse(status=status_of(error)))


@api.get("/{name}")
def show(request, name):
    return name


@api.post("/{name}", throttle=Full())
def pay(request, name):
    raise ERRORS.get(name, HttpError(404, "no such order"))


class Mixed(LoginRequiredMixin, View):
    login_url = "/other/login"


class Decorated(View):
    @method_decorator(login_required(login_url="https://id.example/login", redirect_field_name="back"))
    def post(self, request):
        raise AssertionError


def anonymous(get_response):
    def middleware(request):
        request.user = SimpleNamespace(is_authenticated=False, has_perms=lambda _: False)
        return get_response(request)

    return middleware


def marking(request):
    request.hapax.mark()
    return login_required(str)(request)


urlpatterns = [
    path("rest/<name>", Api.as_view()), path("ninja/", api.urls), path("permission", permission_required("shop.pay")(str)),
    path("own-page", login_required(str, login_url="/other/login")), path("mixin", Mixed.as_view()), path("marked", marking),
    path("method", Decorated.as_view()), path("to", lambda request: HttpResponseRedirect(request.POST["to"])),
    path("calls/<name>", lambda request, name: Api.as_view()(request, name=name)), path("get-only", View.as_view()),
    path("forbidden", permission_required("shop.pay", raise_exception=True)(str)),
]


def post(url, data=None, **options):
    middleware = [f"{__name__}.anonymous", "hapax.django.IdempotencyMiddleware"]
    with override_settings(ROOT_URLCONF=__name__, MIDDLEWARE=middleware, HAPAX={"caller": hapax.ONE_CALLER, **options}):
        return Client().post(url, data, headers={"Idempotency-Key": "k"}).status_code


@pytest.mark.parametrize("framework", ["rest", "ninja"])
@pytest.mark.parametrize(("name", "status", "state"), [
    ("reset", 503, "in_doubt"), ("limit", 429, "in_doubt"), ("nothing", 503, "open"), ("refused", 503, "open"),
    ("missing", 404, "completed"),
])
def test_a_handled_exception_is_seen(states, framework, name, status, state):
    assert (post(f"/{framework}/{name}", retryable=ConnectionRefusedError), states()) == (status, [state])


@pytest.mark.parametrize(("url", "state"), [
    ("/rest/throttled", "open"), ("/ninja/throttled", "open"), ("/rest/passed-on", "in_doubt"), ("/rest/late", "in_doubt"),
    ("/calls/throttled", "in_doubt"),
])
def test_only_the_frameworks_own_throttling_releases(states, url, state):
    assert (post(url), states()) == (429, [state])


@pytest.mark.parametrize(("url", "status", "state"), [
    ("/rest/stranger", 403, "open"), ("/forbidden", 403, "open"), ("/get-only", 405, "open"), ("/rest/denied", 403, "completed"),
])
def test_only_a_refusal_before_the_handler_releases(states, url, status, state):
    assert (post(url), states()) == (status, [state])


@pytest.mark.parametrize(("url", "state"), [
    ("/permission?a=1&b=%20", "open"), ("/own-page", "open"), ("/mixin", "open"), ("/method", "open"), ("/marked", "in_doubt"),
])
def test_the_redirect_to_the_login_page_is_no_success(states, url, state):
    assert (post(url), states()) == (302, [state])


@pytest.mark.parametrize("target", ["/accounts/login/", "/accounts/login/?next=/receipt", "/confirm?next=/to"])
def test_a_views_own_redirect_is_a_success(states, target):
    assert (post("/to", {"to": target}), states()) == (302, ["completed"])


def test_a_name_that_ninja_hides_behind_another_is_refused():
    with pytest.raises(ImproperlyConfigured, match="never applies, because 'ninja:show'"):
        post("/ninja/missing", routes={"ninja:pay": {"operation": "pay"}})


def not_known(request):
    return None


@pytest.mark.parametrize(("options", "status"), [
    ({"first_sent": f"{__name__}.not_known"}, 503), ({"retryable": ["builtins.OSError"]}, 503),
    ({"routes": {"ninja:*": "hapax.EXEMPT"}}, 503), ({"verify": "operator.is_", "refusal": "operator.is_"}, 400),
])
def test_settings_take_dotted_paths(options, status):
    assert post("/ninja/reset", **options) == status
