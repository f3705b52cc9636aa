"""The README's charge and the guide's lookup run as their pages show, against a real node."""

import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
#: Follows the guide's example of `reconcile`: the bank charges, and its answer is lost.
LOST_ANSWER = """
class LosingLedger(dict):
    def setdefault(self, key, receipt):
        self[key] = receipt
        raise TimeoutError

ledger = LosingLedger()
try:
    capture(55)
except TimeoutError:
    counts = hapax.Client().reconcile("payments.capture", ask_bank, after=timedelta(0))
    print(counts.completed, "completed,", counts.released, "released")
"""


class Payment(unittest.TestCase):
    def save(self, page: str, chosen: slice = slice(None), then: str = "") -> None:
        """Makes one program of the page's Python."""
        work = tempfile.TemporaryDirectory()
        self.addCleanup(work.cleanup)
        self.program = Path(work.name) / "program.py"
        blocks = re.findall(r"^```python\n(.*?)^```$", (HERE.parents[1] / page).read_text(), re.M | re.S)
        self.program.write_text("\n".join([*blocks[chosen], then]))

    def output(self) -> str:
        env = os.environ | {"PYTHONPATH": str(HERE / "python"), "HAPAX_TENANT": f"pages-{os.getpid()}"}
        command = [sys.executable, str(self.program)]
        done = subprocess.run(command, cwd=self.program.parent, env=env, text=True, capture_output=True, timeout=60)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_the_readme_charges_once(self) -> None:
        self.save("README.md", slice(1))
        self.assertEqual(self.output(), "charging 1234\n{'receipt': 7}\n")
        self.assertEqual(self.output(), "{'receipt': 7}\n")

    def test_the_guides_lookup_finds_the_charge_of_a_numbered_order(self) -> None:
        self.save("docs/guides/recover.md", then=LOST_ANSWER)
        self.assertEqual(self.output().splitlines()[-1], "1 completed, 0 released")
