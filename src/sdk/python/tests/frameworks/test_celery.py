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
        with app.connection() as connection, connection.SimpleQueue("celery.parked-for-review") as queue:
            queue.clear()  # All apps share the broker in memory.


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


@pytest.mark.parametrize("options", [
    {},
    {"recover": lambda self, doubt: 7, "recover_after": timedelta(hours=1)},
    {"recover": lambda self, doubt: None, "recover_after": timedelta(0)},
])
def test_a_retry_after_a_timeout_does_not_charge_again(app, options):
    charged = []

    @app.task(bind=True, autoretry_for=[TimeoutError], shared=False)
    @once(**options)
    def charge(self):
        charged.append(1)
        raise TimeoutError

    assert [deliver(charge, retries)[1] for retries in (0, 1, 3)] == [[0], [1], [3]]
    assert charged == [1]


def test_a_task_in_doubt_comes_ever_later_until_an_operator_settles_it(app, hapax_client):
    bank = {"is_up": False, "paid": []}

    @app.task(bind=True, max_retries=0, shared=False)
    @idempotent_task("payout", key=lambda task, order: order)
    def pay(task, order):
        if not bank["is_up"]:
            raise TimeoutError
        bank["paid"].append(order)

    def work_on_the_queue():
        with app.connection() as connection, connection.SimpleQueue("celery", no_ack=True) as queue:
            message = queue.get_nowait()
        times.add(message.headers["hapax_queued_at"])
        return trace_task(pay, "id", *message.payload[:2], dict(message.headers), app=app).retval

    times = set()
    pay.delay("o-1")
    assert [work_on_the_queue().exception.exc.when for _ in range(9)] == [5, 10, 20, 40, 80, 160, 320, 600, 600]
    bank["is_up"] = True
    token = hapax_client.call("get", "payout", "o-1")["token"]
    hapax_client.call("resolve", "payout", "o-1", token=token, verdict="release", reason="the bank has nothing")
    assert (work_on_the_queue(), bank["paid"], len(times)) == (None, ["o-1"], 1)


def test_a_task_whose_result_has_not_run_comes_again(app):
    @app.task(shared=False)
    @once()
    def charge():
        return [iter("lazy")]

    assert deliver(charge)[1] == [0]


def test_a_celery_that_acknowledges_at_the_time_limit_is_refused(app, monkeypatch):
    monkeypatch.setattr("celery.VERSION", (5, 5, 3))

    @once()
    def charge():
        return 7

    with pytest.raises(ValueError, match="soft_time_limit"):
        app.task(time_limit=9, shared=False, lazy=False)(charge)


def test_a_crash_or_a_time_limit_does_not_lose_the_task(app):
    def charge():
        return 7

    task, other = app.task(name="a", shared=False)(once()(charge)), app.task(name="b", shared=False)(charge)
    assert (task.acks_late, task.reject_on_worker_lost, task.acks_on_timeout, other.acks_late) == (True, True, False, False)
    with pytest.raises(ValueError, match="remove acks_late=False"):
        app.task(name="c", acks_late=False, shared=False, lazy=False)(once()(charge))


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
    assert deliver(earlier)[1] == [0]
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


def test_a_task_waits_for_nodes_that_must_be_upgraded(app):
    class Older(hapax.Client):
        def call(self, *_, **__):
            raise hapax.HapaxError({"reply": "invalid", "definite": True, "detail": "queued_at_ms is not a member of this call"})

    @app.task(shared=False)
    @once(client=Older())
    def charge():
        pytest.fail("it ran")

    assert deliver(charge)[1] == [0]


@pytest.mark.parametrize("error", [SoftTimeLimitExceeded, OSError, hapax.Unavailable({})])
def test_a_task_that_leaves_doubt_comes_again_for_recover(app, error):
    @app.task(shared=False)
    @once(recover=lambda doubt: "found", recover_after=timedelta(0))
    def charge():
        raise error

    assert deliver(charge)[1] == [0]
    assert deliver(charge, retries=1) == ("found", [])


@pytest.mark.parametrize(("error", "options", "retries"), [
    (OSError, {"mark": False}, 0), (OSError, {"retryable": OSError}, 0), (hapax.Reject, {}, 0), (Ignore, {}, 0),
    (hapax.Mismatch({}), {"mark": False}, 0),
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


@pytest.mark.parametrize(("failure", "parked"), [(hapax.NothingHappened(), 1), (hapax.Reject("declined"), 0), (ValueError(), 0)])
def test_a_task_that_fails_for_good_is_parked_unless_its_work_is_over(app, failure, parked):
    @app.task(max_retries=0, shared=False)
    @once(rejected=ValueError)
    def charge():
        raise failure

    request = {"id": "id", "delivery_info": {"exchange": "", "routing_key": "celery"}}
    trace_task(charge, "id", (), {}, request, app=app)
    with app.connection() as connection, connection.SimpleQueue("celery.parked-for-review", no_ack=True) as queue:
        assert [queue.get_nowait().headers["id"] for _ in range(queue.qsize())] == ["id"] * parked


@pytest.mark.parametrize("routing_key", ["0." * 27 + "1.celery", "celery.parked-for-review"])
def test_so_is_one_whose_arguments_do_not_fit_wherever_it_came_from(app, routing_key):
    @app.task(shared=False)
    @idempotent_task("charge", key=lambda order: order)
    def charge(order):
        return order

    trace_task(charge, "id", (), {"renamed": 1}, {"id": "id", "delivery_info": {"routing_key": routing_key}}, app=app)
    with app.connection() as connection, connection.SimpleQueue("celery.parked-for-review", no_ack=True) as queue:
        assert bool(queue.get_nowait().headers["eta"]) == routing_key.endswith("review")
