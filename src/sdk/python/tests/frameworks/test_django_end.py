"""Django's transactions: around the middleware, and around the decorator."""

import contextlib

import ledger
import pytest
from asgiref.sync import async_to_sync, sync_to_async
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


@pytest.mark.parametrize("options", [{}, {"complete_on_commit": False}])
def test_a_row_that_is_rolled_back_is_not_replayed_as_credited(options):
    with contextlib.suppress(OSError), transaction.atomic():
        once(**options)(ledger.CREDIT)
        raise OSError
    with pytest.raises(hapax.InDoubt):
        once(**options)(ledger.CREDIT)
    assert execute("SELECT count(*) FROM credits").fetchone() == (0,)


@pytest.mark.parametrize(("options", "state"), [({}, "completed"), ({"complete_on_commit": True}, "in_doubt")])
def test_a_transaction_that_the_work_only_reads_in_does_not_count(states, options, state):
    with transaction.atomic():
        execute(ledger.CREDIT)
        once(**options)('SELECT count(*) AS "update" FROM "credits" WHERE (customer = 1 OR customer = 2)')
        transaction.set_rollback(True)
    assert states() == [state]


def test_what_the_work_queues_or_a_coroutine_writes_counts(hapax_client, states):
    async def write(run):
        await sync_to_async(execute)(ledger.CREDIT)

    with transaction.atomic():
        hapax_client.execute("mail", "k", 1, lambda run: transaction.on_commit(list))
        async_to_sync(hapax.AsyncClient().execute)("credit", "k", 1, write)
        transaction.set_rollback(True)
    assert states() == ["in_doubt"] * 2


def test_a_savepoint_that_the_work_rolls_back_is_its_own_business(hapax_client, states):
    def work(run):
        with transaction.atomic():
            execute(ledger.CREDIT)
            transaction.set_rollback(True)
        execute(ledger.CREDIT)

    with transaction.atomic():
        hapax_client.execute("credit", "k", 1, work)
        assert states() == ["claimed"]
    assert states() == ["completed"]


def test_a_second_call_in_the_same_transaction_gets_the_first_result(states):
    with transaction.atomic():
        assert [once()(ledger.CREDIT) for _ in range(2)] == [1, 1]
    assert (execute("SELECT count(*) FROM credits").fetchone(), states()) == ((1,), ["completed"])


@pytest.mark.parametrize(("end", "state"), [(transaction.commit, "completed"), (transaction.rollback, "in_doubt")])
def test_a_transaction_without_atomic(states, end, state):
    transaction.set_autocommit(False)
    try:
        once()(ledger.CREDIT)
        end()
        assert states() == [state]
    finally:
        transaction.set_autocommit(True)


def test_a_change_of_the_result_before_the_commit_is_not_stored():
    credit = hapax.idempotent("credit", key=lambda _: "k")(lambda sql: {"rows": execute(sql).rowcount})
    with transaction.atomic():
        credit(ledger.CREDIT).pop("rows")
    assert credit(ledger.CREDIT) == {"rows": 1}


def test_the_commit_completes_although_an_earlier_callback_fails(states):
    with pytest.raises(ZeroDivisionError), transaction.atomic():
        transaction.on_commit(lambda: 1 / 0)
        assert (once()(ledger.CREDIT), states()) == (1, ["claimed"])
    assert (once()("not run"), states()) == (1, ["completed"])


@pytest.mark.parametrize(("mark", "state"), [(True, "in_doubt"), (False, "open")])
@pytest.mark.parametrize("how", ["commit", "exception", "savepoint"])
def test_a_rollback_is_a_failure(states, mark, state, how):
    with contextlib.suppress(IntegrityError, OSError), transaction.atomic():
        with transaction.atomic():
            once(mark=mark)(ledger.BAD_CREDIT if how == "commit" else ledger.CREDIT)
            transaction.set_rollback(how == "savepoint")
        if how == "exception":
            raise OSError
    assert states() == [state]
