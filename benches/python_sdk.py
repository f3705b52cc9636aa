"""Measures executions a second of the asynchronous Python SDK against a running cluster.

    python3 benches/python_sdk.py --sdk src/sdk/python --nodes http://127.0.0.1:7431,http://127.0.0.1:7432

Each caller executes a new key when its last one has returned. Every answer is checked, and some keys are replayed at the end.
Exit status 1 means that an answer was wrong, 2 that the load could not run.
"""

import argparse
import asyncio
import importlib
import json
import sys
import time
import uuid
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

OPERATION = "payments.charge"
TENANT = "bench/python"
RESULT_BYTES = 256
READ_BACK = 100
FAILURE_BACKOFF_S = 0.01


@dataclass
class Load:
    """The callers of one client, and what they have seen."""

    client: Any
    failures: tuple[type[Exception], ...]
    run: str = field(default_factory=lambda: uuid.uuid4().hex)
    times: list[float] = field(default_factory=list)
    completed: list[str] = field(default_factory=list)
    errors: Counter[str] = field(default_factory=Counter)
    wrong: list[str] = field(default_factory=list)

    async def execute(self, key: str, *, is_new: bool) -> bool:
        """Returns whether the answer is right: the work runs once for a new key, and never for a completed one."""
        result, runs = key.ljust(RESULT_BYTES, "."), 0

        async def work(_run: object) -> str:
            nonlocal runs
            runs += 1
            return result

        try:
            done = await self.client.execute(OPERATION, key, {"order": key, "amount": 1234, "currency": "EUR"}, work)
        except self.failures as error:
            self.errors[type(error).__name__] += 1
            return False
        except Exception as error:
            self.wrong.append(f"{key}: {error!r}")
            return False
        if (done.value, done.replayed, runs) != (result, not is_new, int(is_new)):
            self.wrong.append(f"{key}: ran {runs} times, and gave {done!r}")
            return False
        return True

    async def call(self, caller: int, measured_from: float, end: float) -> None:
        """One caller; executions that begin between the two times count."""
        number = 0
        while (began := time.perf_counter()) < end:
            key = f"{self.run}-{caller}-{number}"
            number += 1
            if not await self.execute(key, is_new=True):
                await asyncio.sleep(FAILURE_BACKOFF_S)
                continue
            self.completed.append(key)
            if began >= measured_from:
                self.times.append(time.perf_counter() - began)


async def measure(hapax: Any, arguments: argparse.Namespace) -> dict[str, Any]:
    failures = (hapax.Unavailable, hapax.Unrecorded, hapax.LostLease)
    load = Load(hapax.AsyncClient(arguments.nodes, tenant=TENANT), failures)
    measured_from = time.perf_counter() + arguments.warm_up
    cpu_before = time.process_time()
    end = measured_from + arguments.seconds
    await asyncio.gather(*(load.call(caller, measured_from, end) for caller in range(arguments.workers)))
    cpu = time.process_time() - cpu_before
    sample = load.completed[:: max(1, len(load.completed) // READ_BACK)][:READ_BACK]
    read_back = sum([await load.execute(key, is_new=False) for key in sample])
    times = sorted(load.times) or [0.0]
    return {
        "workers": arguments.workers,
        "executions": len(load.times),
        "executions_per_s": len(load.times) / arguments.seconds,
        "p50_ms": times[len(times) // 2] * 1000,
        "p99_ms": times[len(times) * 99 // 100] * 1000,
        "cpu_us_per_execution": cpu * 1e6 / max(1, len(load.completed)),
        "errors": dict(load.errors),
        "wrong": len(load.wrong),
        "wrong_examples": load.wrong[:10],
        "read_back": read_back,
    }


def text(report: dict[str, Any]) -> str:
    lines = [
        "{executions_per_s:.0f} executions/s with {workers} callers; p50 {p50_ms:.1f} ms, p99 {p99_ms:.1f} ms".format(**report),
        "this process: {cpu_us_per_execution:.0f} µs of processor for an execution".format(**report),
        *(f"errors: {count} times {error}" for error, count in report["errors"].items()),
        *(f"WRONG: {wrong}" for wrong in report["wrong_examples"]),
        "answers that broke the rules: {wrong}; read back: {read_back} completed keys".format(**report),
    ]
    return "\n".join(lines)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--sdk", type=Path, required=True, metavar="DIR", help="the directory that holds the package `hapax`")
    parser.add_argument("--nodes", required=True, metavar="URLS", help="addresses of the HTTP API, joined by commas")
    parser.add_argument("--workers", type=int, default=64, help="callers at once (default: %(default)s)")
    parser.add_argument("--seconds", type=float, default=10, help="seconds that are measured (default: %(default)s)")
    parser.add_argument("--warm-up", type=float, default=2, help="seconds before that (default: %(default)s)")
    parser.add_argument("--json", action="store_true", help="print one JSON object instead of text")
    arguments = parser.parse_args()
    if not (arguments.workers > 0 and arguments.seconds > 0 and arguments.warm_up >= 0):
        parser.error("--workers and --seconds must be more than 0, and --warm-up 0 or more")
    # Otherwise an installed SDK would be measured in its place.
    if not (arguments.sdk / "hapax" / "__init__.py").is_file():
        parser.error(f"{arguments.sdk} has no package `hapax`")
    sys.dont_write_bytecode = True
    sys.path.insert(0, str(arguments.sdk))
    try:
        report = asyncio.run(measure(importlib.import_module("hapax"), arguments))
    except ValueError as error:
        parser.error(str(error))
    print(json.dumps(report) if arguments.json else text(report))
    if report["wrong"]:
        return 1
    return 0 if report["executions"] else 2


if __name__ == "__main__":
    sys.exit(main())
