"""Reads the verdict of each test from a runner's output, and compares the verdicts with `may-fail.toml`."""

import json
import re
import tomllib
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from xml.etree import ElementTree

DETAIL_CHARACTERS_MAX = 3000


@dataclass(frozen=True)
class Test:
    name: str
    #: `passed`, `failed` or `skipped`.
    verdict: str
    detail: str = ""


@dataclass(frozen=True)
class Listed:
    """An entry of `may-fail.toml`."""

    release: str
    suite: str
    names: list[str]
    shows: str
    reason: str
    #: Whether the tests race with the product, so that they may also pass.
    races: bool = False


@dataclass
class Tally:
    passed: int = 0
    failures: list[str] = field(default_factory=list)
    ignored: list[str] = field(default_factory=list)

    def __str__(self) -> str:
        counts = f"{self.passed} passed; {len(self.failures)} failed; {len(self.ignored)} ignored;"
        return "\n".join([*self.ignored, *self.failures, f"test result: {'FAILED' if self.failures else 'ok'}. {counts}"])


def read_list(file: Path) -> list[Listed]:
    entries = [Listed(**entry) for entry in tomllib.loads(file.read_text()).get("tests", [])]
    assert all(it.shows and it.reason for it in entries), f"{file}: `shows` and `reason` must not be empty"
    return entries


def shortened(detail: str) -> str:
    """Keeps both ends: Python has its message after the stack, and the other languages before it."""
    half = DETAIL_CHARACTERS_MAX // 2
    return detail if len(detail) <= DETAIL_CHARACTERS_MAX else f"{detail[:half]}\n...\n{detail[-half:]}"


def judge(tests: Sequence[Test], listed: Sequence[Listed]) -> Tally:
    """Compares the tests of one suite with its entries. A listed failure counts as ignored."""
    tally = Tally()
    entries = {name: it for it in listed for name in it.names}
    for test in tests:
        if test.verdict == "passed":
            tally.passed += 1
        elif test.verdict == "skipped":
            tally.ignored.append(f"not checked: {test.name} ({test.detail})")
        elif any(test.name in it.names and it.shows in test.detail for it in listed):
            tally.ignored.append(f"fails as listed: {test.name}")
        else:
            tally.failures.append(f"FAILED {test.name}\n{shortened(test.detail)}")

    needed = {test.name for test in tests if test.verdict == "failed" or (test.name in entries and entries[test.name].races)}
    tally.failures += (f"FAILED {name}\nit is listed, but passes or does not exist" for name in entries if name not in needed)
    if tally.passed == 0:
        tally.failures.append("FAILED: no test has passed")
    return tally


def of_runner(output: str) -> list[Test]:
    """Reads the output of one of `runners/`."""
    tests = [Test(**json.loads(line)) for line in re.findall(r"(?m)^VERDICT (.*)$", output)]
    rest = re.sub(r"(?m)^VERDICT .*\n", "", output)[-DETAIL_CHARACTERS_MAX:]
    assert tests and re.search(r"(?m)^FINISHED$", output), f"the runner did not finish, or found no tests:\n{rest}"
    return [Test(it.name, it.verdict, rest) if it.name.endswith(": loads") else it for it in tests]


def of_pytest(report: Path) -> Iterator[Test]:
    for case in ElementTree.parse(report).iter("testcase"):
        tags = {child.tag for child in case}
        verdict = "failed" if tags & {"failure", "error"} else "skipped" if "skipped" in tags else "passed"
        yield Test(f"{case.get('classname')}.{case.get('name')}", verdict, "".join(case.itertext()))


def of_go(output: str) -> Iterator[Test]:
    """Reads `go test -json`. A test or a package that fails because a test below it fails has no verdict of its own."""
    printed: dict[str, str] = defaultdict(str)
    ended = {}
    for event in map(json.loads, re.findall(r"(?m)^\{.*", output)):
        name = f"{event.get('Package')} {event.get('Test', '')}"
        printed[name] += event.get("Output", "")
        if event["Action"] == "fail" or (event["Action"] in ("pass", "skip") and "Test" in event):
            ended[name] = {"pass": "passed", "fail": "failed", "skip": "skipped"}[event["Action"]]

    failed = [name for name, verdict in ended.items() if verdict == "failed"]
    for name, verdict in ended.items():
        below = name if name.endswith(" ") else f"{name}/"
        assert "\npanic: " not in printed[name], f"a panic has cut the tests short:\n{printed[name]}"
        if not any(other != name and other.startswith(below) for other in failed):
            yield Test(name.strip(), verdict, printed[name])


def of_cargo(output: str) -> Iterator[Test]:
    assert "\ntest result: " in output, output[-DETAIL_CHARACTERS_MAX:]
    details = dict(re.findall(r"(?ms)^---- (\S+) stdout ----$(.*?)(?=^---- |^failures:)", output))
    for name, word in re.findall(r"(?m)^test (\S+)(?: - should panic)? \.\.\. (ok|FAILED|ignored)", output):
        yield Test(name, {"ok": "passed", "FAILED": "failed", "ignored": "skipped"}[word], details.get(name, ""))
