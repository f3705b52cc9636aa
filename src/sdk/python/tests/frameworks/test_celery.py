from datetime import timedelta

import pytest
from celery import Celery
from celery.app.trace import trace_task
from celery.exceptions import Ignore, SoftTimeLimitExceeded

import hapax
from hapax.celery import idempotent_task


@pytest.fixture
def app():
    with Celery(broker="memory://") as app:
        yield app


def once(**options):
    return idempotent_task("charge", key=lambda *_: "k", request=lambda *_: 1, **options)


def deliver(task, retries=0):
    """Runs the task as a worker does; returns its result, and the `retries` of each message that it has sent."""
    result = trace_task(task, "id", (), {}, {"id": "id", "retries": retries}, app=task.app).retval
    with task.app.connection() as connection, connection.SimpleQueue("celery", no_ack=True) as queue:
        return result, [queue.get_nowait().headers["retries"] for _ in range(queue.qsize())]


def test_a_duplicate_comes_again_without_using_up_retries(app, hapax_client):
    @app.task(bind=True, max_retries=0, shared=False)
    @once()
    def charge(self, run):
        return run.attempt

    token = hapax_client.call("claim", "charge", "k", request=1)["token"]
    assert deliver(charge)[1] == [0]
    with pytest.raises(hapax.InFlight):
        charge()
    hapax_client.call("release", "charge", "k", token=token)
    assert deliver(charge) == deliver(charge) == (2, [])


@pytest.mark.parametrize(("options", "sent", "sent_at_the_limit"), [
    ({}, [], []),
    ({"recover": lambda self, doubt: 7, "recover_after": timedelta(hours=1)}, [1], [3]),
    ({"recover": lambda self, doubt: None, "recover_after": timedelta(0)}, [2], []),
])
def test_a_retry_after_a_timeout_does_not_charge_again(app, options, sent, sent_at_the_limit):
    charged = []

    @app.task(bind=True, autoretry_for=[TimeoutError], shared=False)
    @once(**options)
    def charge(self):
        charged.append(1)
        raise TimeoutError

    assert [deliver(charge, retries)[1] for retries in (0, 1, 3)] == [[1], sent, sent_at_the_limit]
    assert charged == [1]


def test_nothing_happened_retries_only_its_own_task(app):
    @once()
    def charge():
        raise hapax.NothingHappened

    @app.task(shared=False)
    def checkout():
        charge()

    assert deliver(app.task(shared=False)(charge))[1] == [1]
    assert deliver(checkout)[1] == []


def test_the_wrong_order_of_decorators_is_refused(app):
    def charge():
        return 7

    with pytest.raises(TypeError, match="goes below"):
        once()(app.task(shared=False)(charge))


def test_a_revision_waits_for_the_doubt_of_another_without_using_up_retries(app, hapax_client):
    @app.task(max_retries=0, shared=False)
    @once(revision=lambda: 8, recover=lambda doubt: "found", recover_after=timedelta(0))
    def sync(run):
        return run.previous

    @app.task(shared=False)
    @once(revision=7)
    def earlier():
        raise TimeoutError

    with pytest.raises(TimeoutError):
        earlier()
    assert deliver(earlier)[1] == []
    assert deliver(sync)[1] == [0]
    token = hapax_client.call("get", "charge", "k")["token"]
    hapax_client.call("resolve", "charge", "k", token=token, verdict="complete", result=1, reason="it happened")
    assert deliver(sync) == (7, [])


@pytest.mark.parametrize("autoretry_for", [[], [Exception]])
def test_a_superseded_task_fails_without_a_retry(hapax_client, autoretry_for):
    with Celery(broker="memory://", backend="cache+memory://") as app:
        app.backend.forget("id")

        @app.task(autoretry_for=autoretry_for, max_retries=None, shared=False)
        @once(revision=lambda: 6)
        def sync():
            pytest.fail("it ran")

        hapax_client.execute("charge", "k", 1, lambda run: 1, revision=7)
        assert deliver(sync)[1] == []
        result = app.AsyncResult("id")
        assert (result.state, type(result.result), result.result.current) == ("FAILURE", hapax.Superseded, 7)


@pytest.mark.parametrize(("kind", "reply", "sent"), [
    *((hapax.HapaxError, reply, [3]) for reply in ("quota", "forbidden", "unauthenticated", "version")),
    (hapax.LostLease, "fenced", [3]), (hapax.HapaxError, "invalid", []),
])
def test_a_refusal_that_can_be_lifted_postpones_the_task(app, kind, reply, sent):
    class Refusing(hapax.Client):
        def call(self, *_, **__):
            raise kind({"reply": reply, "definite": True})

    @app.task(shared=False)
    @once(client=Refusing())
    def charge():
        pytest.fail("it ran")

    assert deliver(charge, retries=3)[1] == sent


@pytest.mark.parametrize("error", [SoftTimeLimitExceeded, OSError, hapax.Unavailable({})])
def test_a_task_that_leaves_doubt_comes_again_for_recover(app, error):
    @app.task(shared=False)
    @once(recover=lambda doubt: "found", recover_after=timedelta(0))
    def charge():
        raise error

    assert deliver(charge)[1] == [1]
    assert deliver(charge, retries=1) == ("found", [])


@pytest.mark.parametrize(("error", "options", "retries"), [
    (OSError, {}, 3), (OSError, {"mark": False}, 0), (OSError, {"retryable": OSError}, 0), (hapax.Reject, {}, 0), (Ignore, {}, 0),
])
def test_recover_adds_no_other_retry(app, error, options, retries):
    @app.task(shared=False)
    @once(recover=lambda doubt: "found", recover_after=timedelta(0), **options)
    def charge():
        raise error

    assert deliver(charge, retries)[1] == []


def test_autoretry_runs_the_task_again_if_its_exception_is_retryable(app):
    @app.task(autoretry_for=[ConnectionRefusedError], shared=False)
    @once(retryable=ConnectionRefusedError)
    def charge(run):
        if run.attempt == 1:
            raise ConnectionRefusedError
        return "paid"

    assert (deliver(charge)[1], deliver(charge, retries=1)) == ([1], ("paid", []))
