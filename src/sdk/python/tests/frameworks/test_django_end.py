"""Django's transactions: around the middleware, and around the decorator."""

import contextlib

import ledger
import pytest
from asgiref.sync import async_to_sync
from django.db import IntegrityError, connection, transaction
from django.http import HttpResponse
from django.test import AsyncClient, Client, override_settings
from django.urls import path

import hapax

OURS = "hapax.django.IdempotencyMiddleware"


def execute(statement):
    return connection.cursor().execute(statement)


def credit(request):
    execute(request.body.decode())
    return HttpResponse()


def atomic(get_response):
    return transaction.atomic(get_response)


def passing(get_response):
    return lambda request: get_response(request)


urlpatterns = [path("", credit)]


@pytest.fixture(autouse=True)
def tables():
    for statement in ledger.SCHEMA:
        execute(statement)
    yield
    for table in ("credits", "customers"):
        execute(f"DROP TABLE {table}")


@pytest.mark.parametrize("kind", [Client, AsyncClient])
@pytest.mark.parametrize("inner", [[], [f"{__name__}.passing", "django.middleware.common.CommonMiddleware"]])
@pytest.mark.parametrize(("statement", "status", "state"), [
    (ledger.CREDIT, 200, "completed"), (ledger.BAD_CREDIT, 500, "in_doubt"),
])
def test_an_outer_middleware_commits_before_the_record(states, kind, inner, statement, status, state):
    client = kind(raise_request_exception=False)
    send = client.post if kind is Client else async_to_sync(client.post)
    middleware = [f"{__name__}.atomic", OURS, *inner]
    with override_settings(ROOT_URLCONF=__name__, MIDDLEWARE=middleware, HAPAX={"caller": hapax.ONE_CALLER}):
        response = send("/", statement, "text/plain", headers={"Idempotency-Key": "k"})
    assert (response.status_code, states()) == (status, [state])


def once(**options):
    return hapax.idempotent("credit", key=lambda _: "k", request=lambda _: 1, **options)(lambda sql: execute(sql).rowcount)


def test_the_decorator_warns_once_inside_a_transaction(logged, states):
    once()(ledger.CREDIT)
    assert logged("complete_on_commit") == 0
    with transaction.atomic():
        once()(ledger.CREDIT)
        once()(ledger.CREDIT)
    assert (logged("complete_on_commit"), states()) == (1, ["completed"])


def test_a_choice_against_waiting_is_silent(logged, states):
    with transaction.atomic():
        once(complete_on_commit=False)(ledger.CREDIT)
        assert (logged("complete_on_commit"), states()) == (0, ["completed"])


def test_the_commit_completes_although_an_earlier_callback_fails(states):
    with pytest.raises(ZeroDivisionError), transaction.atomic():
        transaction.on_commit(lambda: 1 / 0)
        assert (once(complete_on_commit=True)(ledger.CREDIT), states()) == (1, ["claimed"])
    assert (once(complete_on_commit=True)("not run"), states()) == (1, ["completed"])


@pytest.mark.parametrize(("mark", "state"), [(True, "in_doubt"), (False, "open")])
@pytest.mark.parametrize("how", ["commit", "exception", "savepoint"])
def test_a_rollback_is_a_failure(states, mark, state, how):
    with contextlib.suppress(IntegrityError, OSError), transaction.atomic():
        with transaction.atomic():
            once(complete_on_commit=True, mark=mark)(ledger.BAD_CREDIT if how == "commit" else ledger.CREDIT)
            transaction.set_rollback(how == "savepoint")
        if how == "exception":
            raise OSError
    assert states() == [state]
