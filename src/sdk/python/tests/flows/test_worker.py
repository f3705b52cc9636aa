"""Workers finish what callers have left."""

import asyncio
import threading
from dataclasses import dataclass
from decimal import Decimal

import pytest
from harness.processes import until
from support import TIMEOUT_S, fails, record, wait_for

import hapax


@dataclass
class Order:
    id: str
    amount: Decimal


def leave(flow, *arguments):
    with pytest.raises(hapax.InFlight):
        flow(*arguments)


def test_workers_that_meet_run_each_flow_once_with_its_arguments_and_tenant(client):
    seen, is_down = [], True

    @hapax.flow("pay", key=lambda order: order.id, tenant=lambda order: f"{client._tenant}/m-{order.id}")
    def flow(order: Order, run):
        run.step("first", lambda _: 1)
        assert not is_down
        run.step("second", lambda _: seen.append((order, run.tenant)))

    orders = [Order(f"{number:02}", Decimal("1.10")) for number in range(20)]
    for order in orders:
        leave(flow, order)
    is_down = False
    with hapax.Worker([flow]), hapax.Worker([flow]):
        until("all flows to end", lambda: len(seen) >= len(orders))
    assert sorted(seen, key=lambda it: it[1]) == [(order, f"{client._tenant}/m-{order.id}") for order in orders]


def test_an_asynchronous_flow_runs_on_the_loop_that_started_the_worker(client):
    loops, once = [], fails(OSError())

    @hapax.flow("pay", key=lambda key: key)
    async def flow(key, run):
        await run.step("first", lambda _: 1)
        once()
        await run.step("second", lambda _: loops.append(asyncio.get_running_loop()))

    async def main():
        with pytest.raises(hapax.InFlight):
            await flow("k")
        async with hapax.Worker([flow]):
            await asyncio.to_thread(wait_for, client, "k", "completed")
        assert loops == [asyncio.get_running_loop()]

    asyncio.run(main())


def test_resume_stores_less_and_an_order_that_has_changed_blocks_its_flow(client):
    orders, once = {key: Order(key, Decimal(1)) for key in ("same", "changed")}, fails(OSError(), times=2)

    @hapax.flow("pay", key=lambda order: order.id, resume=(lambda order: order.id, lambda id: {"order": orders[id]}))
    def flow(order, run):
        run.step("first", lambda _: 1)
        once()

    for order in orders.values():
        leave(flow, order)
    orders["changed"] = Order("changed", Decimal(2))
    with hapax.Worker([flow]):
        wait_for(client, "same", "completed")
        until("the flow to be blocked", lambda: record(client, "changed")["flow"]["blocked"])


@pytest.mark.parametrize("is_async", [False, True])
def test_a_retry_goes_on_with_the_arguments_of_the_first_call(is_async):
    once = fails(OSError())

    def pay(key, account, run):
        run.step("first", lambda _: 1)
        once()
        return account

    async def pay_async(key, account, run):
        await run.step("first", lambda _: 1)
        once()
        return account

    flow = hapax.flow("pay", key=lambda key, _: key, request=lambda key, _: key)(pay_async if is_async else pay)
    call = (lambda *arguments: asyncio.run(flow(*arguments))) if is_async else flow
    leave(call, "k", "first")
    assert call("k", "second") == "first"


def test_a_retry_does_not_go_on_with_an_order_that_has_changed():
    orders, once = {"k": Order("k", Decimal(2))}, fails(OSError())

    @hapax.flow("pay", key=lambda order: order.id, resume=(lambda order: order.id, lambda id: {"order": orders[id]}))
    def flow(order, run):
        run.step("first", lambda _: 1)
        once()
        return str(order.amount)

    order = Order("k", Decimal(1))
    leave(flow, order)
    with pytest.raises(hapax.InFlight, match="another request now"):
        flow(order)
    orders["k"] = order
    assert flow(order) == "1"


def test_a_stop_lets_the_running_step_end_and_begins_no_other(client):
    effects, once, running = [], fails(OSError()), threading.Event()

    def slow(_):
        running.set()
        assert worker._stopping.wait(TIMEOUT_S)
        effects.append("slow")

    @hapax.flow("pay", key=lambda key: key)
    def flow(key, run):
        run.step("first", lambda _: 1)
        once()
        run.step("slow", slow)
        run.step("last", lambda _: effects.append("last"))

    leave(flow, "k")
    with hapax.Worker([flow]) as worker:
        assert running.wait(TIMEOUT_S)
    assert (effects, record(client, "k")["state"]) == (["slow"], "open")
    flow("k")
    assert effects == ["slow", "last"]


def test_a_worker_takes_only_flows():
    with pytest.raises(ValueError, match="is no flow"):
        hapax.Worker([hapax.idempotent("pay", key=str)(lambda key: 1)])


def test_the_arguments_of_a_flow_that_another_language_began_follow_their_annotations(client):
    @hapax.flow("pay", key=lambda order: order.id, request=lambda order: order.id)
    def flow(order: Order, run):
        return run.step("first", lambda _: type(order.amount).__name__)

    values = {"order": {"id": "k", "amount": "1.10"}}
    token = client.call("claim", "pay", "k", request="k", flow=True)["token"]
    client.call("step", "pay", "k", token=token, position=0, begin={"name": "first", "arguments": {"values": values}})
    with pytest.raises(hapax.InFlight):
        client.call("step", "pay", "k", token=token, position=1, ended={"nothing_happened": "down"}, release={})
    with hapax.Worker([flow]):
        until("a worker's attempt to end", lambda: (row := record(client, "k"))["attempt"] > 1 and row["state"] != "claimed")
    assert record(client, "k")["state"] == "completed" and flow(Order("k", Decimal("1.10"))) == "Decimal"
