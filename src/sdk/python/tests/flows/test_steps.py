"""What each kind of step does after each kind of failure."""

import asyncio
import threading
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal

import pytest
from support import Declined, Provider, fails, record

import hapax


def pay(function=None, **options):
    """A flow whose key is its first argument."""
    decorate = hapax.flow("pay", key=lambda key, *_, **__: key, wait_ms=0, **options)
    return decorate(function) if function else decorate


@dataclass
class Receipt:
    amount: Decimal


def test_a_later_attempt_gets_the_values_that_the_first_one_got():
    seen, effects, once = [], [], fails(OSError("secret"))

    @pay
    def flow(key, run):
        seen.append(run.read("id", lambda: (len(seen), b"\xff")))
        seen.append(run.step("charge", lambda _: effects.append(1) or Receipt(Decimal("1.10"))))
        once()
        return "done"

    with pytest.raises(hapax.InFlight, match="the flow raised OSError") as caught:
        flow("k")
    assert isinstance(caught.value.__cause__, OSError) and "secret" not in str(caught.value)
    assert (flow("k"), flow("k"), effects) == ("done", "done", [1])
    assert seen == [(0, b"\xff"), Receipt(Decimal("1.10"))] * 2


def test_a_step_is_recorded_as_it_ended_whatever_the_flow_makes_of_its_result():
    seen, once = [], fails(OSError())

    @pay
    def flow(key, run):
        basket = run.step("reserve", lambda _: {"items": ["a", "b"]})
        seen.append(basket["items"].pop())
        run.step("charge", lambda _: 1)
        once()

    with pytest.raises(hapax.InFlight):
        flow("k")
    flow("k")
    assert seen == ["b", "b"]


def test_an_empty_answer_of_a_lookup_proves_nothing():
    calls = []
    flow = pay(lambda key, run: run.step("psp", lambda key: calls.append(1 / len(calls)), lookup=lambda key: None, after="0s"))
    for cause in ("ZeroDivisionError", "until its lookup tells"):
        with pytest.raises(hapax.InFlight, match=cause):
            flow("k")


def test_a_plain_step_is_in_doubt_by_name_and_the_flow_goes_on_after_its_verdict(client):
    effects = []

    @pay
    def flow(key, run):
        sent = run.step("mail", lambda _: effects.append("mail") or 1 / 0)
        return run.step("after", lambda _: effects.append("after") or sent)

    for _ in range(2):
        with pytest.raises(hapax.InDoubt, match="mail"):
            flow("k")
    assert client.reconcile("pay", lambda doubt: "found", after=timedelta(0)).unknown == 1

    client.call("resolve", "pay", "k", token=record(client, "k")["token"], step="mail", verdict="complete", result=7, reason="seen")
    assert (flow("k"), effects) == (7, ["mail", "after"])


def test_a_refusal_ends_the_flow_unless_it_would_hide_a_charge(client):
    @pay
    def flow(key, run):
        if key != "first":
            run.step("charge", lambda _: 1)
        try:
            run.step("check", fails(Declined("no")), rejected=Declined)
        except hapax.Rejected:
            if key == "caught":
                raise hapax.Reject("refunded") from None
            raise

    for _ in range(2):
        for key, value in [("first", {"error": "Declined", "message": "no"}), ("caught", "refunded")]:
            with pytest.raises(hapax.Rejected) as caught:
                flow(key)
            assert caught.value.value == value
        with pytest.raises(hapax.InFlight, match="refused after `charge` has succeeded"):
            flow("second")
    assert record(client, "second")["flow"]["blocked"]


def test_a_failure_before_the_first_step_frees_the_key(client):
    @pay
    def flow(key, amount, run):
        return run.read("price", lambda: 1) / amount

    with pytest.raises(ZeroDivisionError):
        flow("k", 0)
    assert "flow" not in record(client, "k")
    assert flow("k", 2) == 0.5


def test_changed_code_is_stopped_before_any_effect():
    effects, once = [], fails(OSError())
    old = pay(lambda key, run: [run.step("charge", effects.append), once()])
    new = pay(lambda key, run: run.step("capture", effects.append))

    with pytest.raises(hapax.InFlight):
        old("k")
    with pytest.raises(hapax.InFlight, match="`capture` where the journal has the step `charge`"):
        new("k")
    assert (old("k"), len(effects)) == ([None, None], 1)


@pytest.mark.parametrize(("names", "result", "cause", "count"), [
    (range(65), 1, "one more than the 64", 64),
    ("aa", 1, "two steps have the name `a`", 1),
    ("ab", "x" * 300_000, "`a` has ended, but its result is too large", 1),
    ("ab", threading.Lock(), "`a` has ended, but its result is too large or has no stored form", 1),
    ("abc", "x" * 140_000, "`b` has ended, but its result is too large", 2),
    (["a", "b c"], 1, "name", 1),
], ids=["long", "twice", "large", "formless", "large together", "bad name"])
def test_a_flow_past_a_limit_has_no_further_effect(client, names, result, cause, count):
    effects = []
    flow = pay(lambda key, run: [run.step(str(name), lambda key: effects.append(key) or result) for name in names])
    for _ in range(2):
        with pytest.raises(hapax.InFlight, match=cause):
            flow("k")
    assert len(effects) == count and record(client, "k")["flow"]["blocked"]


@pytest.mark.parametrize(("argument", "cause"), [(threading.Lock(), "argument `it` cannot be stored"), ("x" * 140_000, "128 KiB")],
                         ids=["formless", "large"])
def test_arguments_that_cannot_be_stored_are_refused_before_the_claim(client, argument, cause):
    flow = pay(request=lambda key, it: key)(lambda key, it, run: 1)
    with pytest.raises((TypeError, ValueError), match=cause):
        flow("k", argument)
    assert record(client, "k") is None


def test_steps_at_the_same_time_are_refused():
    effects = []

    @pay
    async def flow(key, run):
        await asyncio.gather(run.step("a", effects.append), run.step("b", effects.append))

    with pytest.raises(hapax.InFlight, match="steps run one after another"):
        asyncio.run(flow("k"))
    assert len(effects) <= 1


def test_only_a_flow_has_steps(client):
    with pytest.raises(TypeError, match=r"hapax\.flow"):
        client.execute("pay", "k", 1, lambda run: run.step("a", print))


def test_one_step_with_a_window_needs_no_flow(client):
    provider, lose = Provider(), fails(TimeoutError())

    @hapax.idempotent("pay", key=lambda key: key, repeat_within="23h")
    def charge(key, run):
        return [provider.charge(run.step_key), lose()][0]

    with pytest.raises(TimeoutError):
        charge("k")
    assert (charge("k"), charge("k"), list(provider.calls.values())) == ({"receipt": 1}, {"receipt": 1}, [2])


def test_a_doubt_has_the_key_that_its_work_had(client):
    keys = []

    def find(doubt):
        keys.append(doubt.step_key)
        raise hapax.NothingHappened

    with pytest.raises(ZeroDivisionError):
        client.execute("pay", "k", 1, lambda run: keys.append(run.step_key) or 1 / 0)
    counts = client.reconcile("pay", find, after=timedelta(0))
    assert keys[0] == keys[1] and [doubt.key for doubt in counts.released_keys] == ["k"]


@dataclass
class Item:
    name: str


def test_a_result_has_the_modules_own_class_although_a_library_has_one_of_that_name():
    assert Item is not pytest.Item
    assert pay(lambda key, run: run.step("a", lambda _: Item("x")).name)("k") == "x"


def test_a_step_that_fails_and_was_never_awaited_blocks_its_flow(client):
    @pay
    async def flow(key, run):
        run.step("book", fails(hapax.NothingHappened("down")))

    with pytest.raises(hapax.InFlight, match="nothing has awaited it"):
        asyncio.run(flow("k"))
    assert record(client, "k")["flow"]["blocked"]


@pytest.mark.parametrize("after", ["returns", "rejects", "falls back"])
@pytest.mark.parametrize("cancels", [True, False])
def test_a_flow_does_not_go_past_a_step_that_it_has_stopped_waiting_for(client, cancels, after):
    effects, has_begun = [], asyncio.Event()

    async def charge(_):
        has_begun.set()
        await asyncio.sleep(0.3)
        effects.append("first provider")

    @pay
    async def flow(key, run):
        charging = asyncio.ensure_future(run.step("psp", charge))
        if run.attempt > 1:
            return [await charging, "paid"][1]
        await has_begun.wait()
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(charging if cancels else asyncio.shield(charging), 0.01)
        await asyncio.sleep(0.5 if cancels else 0)  # A cancellation counts also after the step has ended.
        if after == "rejects":
            raise hapax.Reject("not paid")
        if after == "falls back":
            await run.step("fallback", lambda _: effects.append("second provider"))
        return "not paid"

    with pytest.raises(hapax.InFlight):
        asyncio.run(flow("k"))
    assert record(client, "k")["flow"]["blocked"] == (after == "falls back" and not cancels)
    assert (asyncio.run(flow("k")), effects) == ("paid", ["first provider"])
