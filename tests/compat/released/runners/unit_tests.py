"""Runs unittest with these arguments, and prints a line `VERDICT {name, verdict, detail}` for each test and failed subtest.

The line `FINISHED` shows that no test has cut the run short."""

import json
import os
import sys
import unittest
from typing import Any


def report(test: unittest.TestCase, verdict: str, detail: str = "") -> None:
    print("\nVERDICT", json.dumps({"name": test.id(), "verdict": verdict, "detail": detail}), flush=True)


class Result(unittest.TextTestResult):
    def addSuccess(self, test: unittest.TestCase) -> None:
        report(test, "passed")

    def stopTestRun(self) -> None:
        for test, detail in (*self.errors, *self.failures):
            report(test, "failed", detail)
        for test, reason in self.skipped:
            report(test, "skipped", reason)
        print("FINISHED", flush=True)


class Runner(unittest.TextTestRunner):
    resultclass: Any = Result


if __name__ == "__main__":
    sys.path[0] = os.getcwd()
    unittest.main(module=None, testRunner=Runner)
