"""The guide's payment runs as its page shows."""

import os
import re
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

ROOT = Path(__file__).resolve().parents[5]
PAY = [sys.executable, "pay.py"]


def test_the_guides_payment_is_finished_after_a_crash(tmp_path):
    pay, world = re.findall(r"^```python\n(.*?)^```$", (ROOT / "docs/guides/payment.md").read_text(), re.M | re.S)
    assert len(pay.splitlines()) < 40
    (tmp_path / "pay.py").write_text(pay)
    (tmp_path / "world.py").write_text(world)
    table = subprocess.check_output([os.environ["HAPAX_PROGRAM"], "sql", "sqlite"], text=True)

    def output(*arguments, **env):
        done = subprocess.run([*PAY, *arguments], cwd=tmp_path, env=os.environ | env, text=True, capture_output=True)
        assert done.stderr == ""
        return done.stdout

    with closing(sqlite3.connect(tmp_path / "shop.db")) as shop:
        shop.executescript(table + "CREATE TABLE ledger (what, id, cents)")
        assert output("p-1", "1234", CRASH="1") == "charging 1234\n"
        with subprocess.Popen(PAY, cwd=tmp_path, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as worker:
            assert worker.stdout.readline() == "mailing p-1\n"
        assert output("p-1", "1234") == "paid: {'receipt': 1}\n"
        assert output("p-1", "9999") == "refused: this payment has another amount\n"
        assert shop.execute("SELECT * FROM ledger").fetchall() == [("ordered", "p-1", 1234), ("paid", "p-1", 1234)]
    assert [output("p-2", "200000") for _ in range(2)] == ["declined: over the limit\n"] * 2


def test_the_package_has_the_statements_that_the_program_has():
    assert (ROOT / "src/sdk/python/hapax/_flows/steps.json").read_text() == (ROOT / "src/sdk/sql/steps.json").read_text()
