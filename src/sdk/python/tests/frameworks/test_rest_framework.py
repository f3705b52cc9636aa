"""Django REST framework, with the functions of the guide."""

from datetime import timedelta
from types import SimpleNamespace

import pytest
from asgiref.sync import async_to_sync
from django.test import AsyncClient, Client, override_settings
from django.urls import path
from rest_framework.authentication import SessionAuthentication, TokenAuthentication
from rest_framework.exceptions import APIException, AuthenticationFailed
from rest_framework.permissions import IsAuthenticated
from rest_framework.response import Response
from rest_framework.viewsets import ViewSet
from test_guide import BLOCKS


class Tokens(TokenAuthentication):
    def authenticate_credentials(self, key):
        if key == "wrong":
            raise AuthenticationFailed
        return SimpleNamespace(pk=key, is_authenticated=True, is_active=True), key


class Charges(ViewSet):
    authentication_classes, permission_classes = (Tokens,), (IsAuthenticated,)

    def create(self, request):
        if "status" in request.data:
            raise type("Failure", (APIException,), {"status_code": int(request.data["status"])})
        return Response([request.user.pk, request.data["order"]], status=201)


urlpatterns = [
    path("", Charges.as_view({"post": "create"}), name="charges"),
    path("both", Charges.as_view({"post": "create"}, authentication_classes=[SessionAuthentication, Tokens])),
]


@pytest.fixture(params=[Client, AsyncClient])
def post(request):
    guide, client = {}, request.param(enforce_csrf_checks=True)
    exec(next(block for block in BLOCKS if "api_request" in block), guide)
    route = {"operation": "charges", "recover": guide["ask_bank"], "recover_after": timedelta(0)}
    options = {"caller": guide["merchant"], "routes": {"charges": route}}
    send = client.post if request.param is Client else async_to_sync(client.post)

    def post(token="zoe", url="/", **data):
        return send(url, {"order": "o-1", **data}, headers={"Idempotency-Key": "k", "Authorization": token and f"Token {token}"})

    with override_settings(ROOT_URLCONF=__name__, HAPAX=options):
        yield post


@pytest.mark.parametrize(("url", "refusal"), [("/", 401), ("/both", 403)])
def test_only_its_own_caller_gets_a_replay(post, url, refusal):
    assert [post(name, url).json() for name in ("zoe", "bob")] == [["zoe", "o-1"], ["bob", "o-1"]]
    assert post("zoe", url)["Idempotent-Replayed"] == "true"
    assert [post(token, url).status_code for token in ("wrong", "")] == [refusal, refusal]


@pytest.mark.parametrize(("status", "state"), [(400, "completed"), (429, "in_doubt"), (503, "in_doubt"), (200, "in_doubt")])
def test_exceptions(post, states, status, state):
    assert (post(status=status).status_code, states()) == (status, [state])


@pytest.mark.parametrize("lookup", ["recover", "reconcile"])
def test_a_lookup_returns_an_unrendered_response(post, monkeypatch, hapax_client, lookup):
    monkeypatch.setattr("bank.find", lambda order: ["recover", order])
    post(status=500)
    if lookup == "reconcile":
        hapax_client.reconcile("charges", lambda doubt: Response(["reconcile", "o-1"], status=201), timedelta(0))
    replay = post(status=500)
    assert (replay.status_code, replay.json()) == (201, [lookup, "o-1"])
