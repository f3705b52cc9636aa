"""The guides run as their pages show."""

import asyncio
import os
import re
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
import sqlalchemy

import hapax

ROOT = Path(__file__).resolve().parents[5]
PAY = [sys.executable, "pay.py"]


class Declined(Exception):
    pass


def blocks(page):
    return re.findall(r"^```python\n(.*?)^```$", (ROOT / "docs/guides" / page).read_text(), re.M | re.S)


def steps_table():
    return subprocess.check_output([os.environ["HAPAX_PROGRAM"], "sql", "sqlite"], text=True)


@pytest.fixture
def page(tmp_path, monkeypatch):
    """The names of the module that the examples of python.md form."""
    with closing(sqlite3.connect(tmp_path / "shop.db")) as database:
        database.executescript(steps_table() + "CREATE TABLE ledger (id, cents); CREATE TABLE orders (id, cents CHECK (cents > 0))")
        shop = SimpleNamespace(
            Declined=Declined, current_customer=lambda: "c-1", bank=Mock(**{"transfer.return_value": 7}),
            provider=Mock(**{"charge.return_value": {"receipt": 8}}), mailer=Mock(**{"send.return_value": None}),
            engine=sqlalchemy.create_engine(f"sqlite:///{tmp_path}/shop.db", poolclass=sqlalchemy.NullPool),
        )
        monkeypatch.setitem(sys.modules, "shop", shop)
        exec("\n".join(blocks("python.md")), names := {"__name__": __name__})
        yield SimpleNamespace(**names, rows=lambda table: database.execute(f"SELECT * FROM {table}").fetchall())


def test_the_pages_effect_and_transaction_happen_once(page):
    for _ in range(2):
        assert page.send_payout({"id": "p-1"}) == 7
        page.book({"id": "e-1", "cents": 5})
    assert (page.bank.transfer.call_count, page.rows("ledger")) == (1, [("e-1", 5)])


def test_the_pages_handler_answers_each_case(page):
    assert [page.put_order("o-1", 12, "c-1") for _ in range(2)] == [{"receipt": 8}] * 2
    assert page.put_order("o-1", 12, "c-2").status_code == 422
    assert (page.rows("orders"), page.provider.charge.call_count, page.mailer.send.call_count) == ([("o-1", 12)], 1, 1)

    page.provider.charge.side_effect = Declined("over the limit")
    assert [page.put_order(*order, "c-1").status_code for order in [("o-2", 99), ("o-2", 99), ("o-3", -1)]] == [402] * 3


def test_the_pages_worker_finishes_a_flow_after_a_verdict(page):
    page.mailer.send.side_effect = TimeoutError
    assert page.put_order("o-1", 12, "c-1").status_code == 503
    [doubt] = (client := hapax.Client()).records(state="in_doubt")
    client.call("resolve", "orders.pay", "o-1", token=doubt["token"], step="mail", verdict="release", reason="never sent")

    async def serve():
        is_sent, loop = asyncio.Event(), asyncio.get_running_loop()
        page.mailer.send.side_effect = lambda *_: loop.call_soon_threadsafe(is_sent.set) and None
        async with page.lifespan(page.app), asyncio.timeout(30):
            await is_sent.wait()

    asyncio.run(serve())
    assert (page.put_order("o-1", 12, "c-1"), page.provider.charge.call_count) == ({"receipt": 8}, 1)


def test_the_guides_payment_is_finished_after_a_crash(tmp_path):
    pay, world = blocks("payment.md")
    assert len(pay.splitlines()) < 40
    (tmp_path / "pay.py").write_text(pay)
    (tmp_path / "world.py").write_text(world)

    def output(*arguments, **env):
        done = subprocess.run([*PAY, *arguments], cwd=tmp_path, env=os.environ | env, text=True, capture_output=True)
        assert done.stderr == ""
        return done.stdout

    with closing(sqlite3.connect(tmp_path / "shop.db")) as shop:
        shop.executescript(steps_table() + "CREATE TABLE ledger (what, id, cents)")
        assert output("p-1", "1234", CRASH="1") == "charging 1234\n"
        with subprocess.Popen(PAY, cwd=tmp_path, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as worker:
            assert worker.stdout.readline() == "mailing p-1\n"
        assert output("p-1", "1234") == "paid: {'receipt': 1}\n"
        assert output("p-1", "9999") == "refused: this payment has another amount\n"
        assert shop.execute("SELECT * FROM ledger").fetchall() == [("ordered", "p-1", 1234), ("paid", "p-1", 1234)]
    assert [output("p-2", "200000") for _ in range(2)] == ["declined: over the limit\n"] * 2


def test_the_package_has_the_statements_that_the_program_has():
    assert (ROOT / "src/sdk/python/hapax/_flows/steps.json").read_text() == (ROOT / "src/sdk/sql/steps.json").read_text()
