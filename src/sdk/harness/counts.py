"""Reads the totals from the output of a test runner."""

import re
from typing import NamedTuple


class Counts(NamedTuple):
    passed: int
    failed: int
    skipped: int


def counts(output: str) -> Counts:
    """Understands `tasks test`, Maven, unittest, Node and `go test -v`. Other output counts as one failure."""
    if tasks := re.search(r"^(\d+) passed; (\d+) failed; (\d+) skipped\s*\Z", output, re.M):
        return Counts(*map(int, tasks.groups()))

    if maven := re.search(r"Tests run: (\d+), Failures: (\d+), Errors: (\d+), Skipped: (\d+)$", output, re.M):
        ran, failed, errors, skipped = map(int, maven.groups())
        return Counts(ran - failed - errors - skipped, failed + errors, skipped)

    if unittest := re.search(r"^Ran (\d+) tests? .*\n\n(.*)", output, re.M):
        failed = _sum(r"(?:failures|errors)=(\d+)", unittest[2])
        skipped = _sum(r"skipped=(\d+)", unittest[2])
        return Counts(max(int(unittest[1]) - failed - skipped, 0), failed, skipped)

    if re.search(r"^# pass \d+", output, re.M):
        return Counts(*(_sum(rf"^# (?:{names}) (\d+)", output) for names in ("pass", "fail|cancelled", "skipped|todo")))

    if go := re.findall(r"^ *--- (PASS|FAIL|SKIP): ", output, re.M):
        return Counts(go.count("PASS"), go.count("FAIL"), go.count("SKIP"))
    return Counts(0, 1, 0)


def _sum(pattern: str, text: str) -> int:
    return sum(map(int, re.findall(pattern, text, re.M)))
