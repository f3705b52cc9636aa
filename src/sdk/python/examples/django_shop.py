import json

import bank
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import JsonResponse
from django.urls import path
from django.views.decorators.http import require_POST

from hapax import NothingHappened


def authenticate(get_response):
    def middleware(request):
        request.merchant = {"Bearer sk_test_1": "m-1"}.get(request.headers.get("Authorization"))
        return get_response(request) if request.merchant else JsonResponse({"error": {"message": "unknown API key"}}, status=401)
    return middleware


def ask_bank(request, doubt):
    if found := bank.find(json.loads(request.body)["order"]):
        return JsonResponse(found, status=201)
    raise NothingHappened()


@require_POST
def charge(request):
    order = json.loads(request.body)
    return JsonResponse(bank.charge(order["order"], order["amount"]), status=201)


urlpatterns = [path("v1/charges", charge, name="charge")]
settings.configure(
    ROOT_URLCONF=__name__,
    MIDDLEWARE=[f"{__name__}.authenticate", "hapax.django.IdempotencyMiddleware"],
    HAPAX={"caller": lambda request: request.merchant,
           "routes": {"charge": {"operation": "payments.charge", "recover": ask_bank, "recover_after": bank.SETTLED_AFTER}}},
)
app = get_wsgi_application()
