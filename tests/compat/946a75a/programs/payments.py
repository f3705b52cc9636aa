"""A payment service as a user of release 946a75a wrote it, against the node in HAPAX_NODES."""

import asyncio
import os
import pickle

import hapax
from hapax.errors import HapaxError

OP = "payments.python"
client = hapax.Client([os.environ["HAPAX_NODES"]], tenant="acme", timeout=30.0, security=None, open=False)
runs = []


class CardDeclined(Exception):
    pass


def raises(kind, function, *args, **kwargs):
    try:
        function(*args, **kwargs)
    except kind as error:
        return error
    raise AssertionError(f"no {kind.__name__}")


def failing(error):
    def work(run):
        raise error

    return work


def charge(run: hapax.Run):
    runs.append(run.token)
    assert isinstance(run.token, int) and run.attempt >= 1 and not run.is_lost and not run.wait_lost(0)
    return {"receipt": 7, "lines": (1, 2.5, None), 3: "é"}


receipt = {"receipt": 7, "lines": [1, 2.5, None], "3": "é"}
first = client.execute(OP, "1", {"amount": 1}, charge, wait_ms=0, retention_ms=60_000, lease_ms=60_000, label="first")
again = client.execute(OP, "1", {"amount": 1.0}, charge)
assert (first.value, first.replayed, again.value, again.replayed, len(runs)) == (receipt, False, receipt, True, 1)
assert isinstance(again, hapax.Executed) and again.answer["reply"] == "replayed"
assert hapax.Executed(1, True, {}) == hapax.Executed(value=1, replayed=True, answer={})
error = raises(hapax.Mismatch, client.execute, OP, "1", {"amount": 2}, charge)
assert isinstance(error, HapaxError) and (error.reply, error.answer["status"]) == ("mismatch", 422)
assert pickle.loads(pickle.dumps(error)).answer == error.answer

for _ in range(2):
    assert client.execute(OP, b"\xff", b"\x00", lambda run: b"\xfe").value == b"\xfe"
    assert client.execute(OP, "none", None, lambda run: None).value is None
    error = raises(hapax.Rejected, client.execute, OP, "2", 1, failing(CardDeclined("no funds")), rejected=(CardDeclined,))
    assert error.value == {"error": "CardDeclined", "message": "no funds"}
    assert raises(hapax.Rejected, client.execute, OP, "3", 1, failing(hapax.Reject({"code": 51}))).value == {"code": 51}

raises(hapax.TryAgain, client.execute, OP, "4", 1, failing(hapax.NothingHappened("busy")))
assert not client.execute(OP, "4", 1, charge).replayed

raises(TimeoutError, client.execute, OP, "5", 1, failing(TimeoutError()))
token = raises(hapax.InDoubt, client.execute, OP, "5", 1, charge).answer["token"]
assert [row["key"] for row in client.records(operation=OP, state="in_doubt")] == ["5"]
client.call("resolve", OP, "5", token=token, verdict="complete", outcome="success", result=[5], reason="in the ledger")
assert client.execute(OP, "5", 1, charge).value == [5]


def first_half(run):
    run.checkpoint({"step": 1})
    raise TimeoutError


def second_half(run):
    run.mark()
    return [run.attempt, run.prior_mark, run.last_checkpoint]


raises(TimeoutError, client.execute, OP, "6", 1, first_half, mark=False)
assert client.execute(OP, "6", 1, second_half, mark=False).value == [2, False, {"step": 1}]

assert client.call("claim", OP, "7", request=1)["reply"] == "granted"
raises(hapax.InFlight, client.execute, OP, "7", 1, charge, wait_ms=0)
client.execute(OP, "8", 1, lambda run: "x" * 300_000)
raises(hapax.Spent, client.execute, OP, "8", 1, charge)
raises(hapax.Unavailable, hapax.Client("http://127.0.0.1:1", timeout=0.1).execute, OP, "9", 1, charge)
assert issubclass(hapax.LostLease, HapaxError) and issubclass(hapax.Unrecorded, HapaxError)


@hapax.idempotent(OP, key=lambda order, amount: order, request=lambda order, amount: {"amount": amount}, client=client, wait_ms=0)
def pay(order, amount, run):
    """Pays."""
    return [order, amount, run.token]


assert pay("10", 5) == pay("10", amount=5) and (pay.__name__, pay.__doc__) == ("pay", "Pays.")


@hapax.idempotent(OP, key=lambda order: order, request=lambda order: order)
async def pay_later(order):
    runs.append(order)
    return order


async def main():
    async def work(run: hapax.AsyncRun):
        await run.checkpoint(1)
        await run.mark()
        return run.token

    later = hapax.AsyncClient(tenant="acme")
    both = await asyncio.gather(*(later.execute(OP, "11", 1, work, mark=False) for _ in range(2)))
    assert both[0].value == both[1].value and sorted(it.replayed for it in both) == [False, True]
    assert (await later.call("get", OP, "11"))["state"] == "completed"
    assert [await pay_later("12"), await pay_later("12"), runs.count("12")] == ["12", "12", 1]


asyncio.run(main())
client.close()
