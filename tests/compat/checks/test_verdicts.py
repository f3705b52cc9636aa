"""`released-tests` passes a suite only if exactly the listed tests fail."""

import json
import unittest

from released.verdicts import Listed, Test, judge, of_go, of_runner

PASSED = Test("a", "passed")
FAILED = Test("b", "failed", "got a Buffer")
LISTED = Listed("release", "suite", ["b"], shows="Buffer", reason="a private detail")


class Verdicts(unittest.TestCase):
    def test_only_listed_failures_are_allowed(self) -> None:
        self.assertIn("ok. 1 passed; 0 failed; 1 ignored;", str(judge([PASSED, FAILED], [LISTED])))
        self.assertIn("not checked: b", str(judge([PASSED, Test("b", "skipped")], [])))
        for why, tally in {
            "not listed": judge([PASSED, FAILED], []),
            "another failure": judge([PASSED, Test("b", "failed", "timeout")], [LISTED]),
            "it passes": judge([PASSED, Test("b", "passed")], [LISTED]),
            "it is gone": judge([PASSED], [LISTED]),
            "no tests": judge([], []),
        }.items():
            self.assertEqual(len(tally.failures), 1, why)

    def test_a_runner_that_ends_early_fails(self) -> None:
        self.assertRaises(AssertionError, of_runner, 'VERDICT {"name": "a", "verdict": "passed"}\n')

    def test_a_failure_in_go_counts_once(self) -> None:
        events = [{"Package": "p", "Test": "T/a"}, {"Package": "p", "Test": "T"}, {"Package": "p"}, {"Package": "p/q"}]
        output = "\n".join(json.dumps(event | {"Action": "fail"}) for event in events)
        self.assertEqual(list(of_go(output)), [Test("p T/a", "failed"), Test("p/q", "failed")])
