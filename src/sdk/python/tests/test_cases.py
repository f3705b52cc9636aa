"""The cases of every SDK, with `Client` and with `AsyncClient`, against the node that `src/sdk/check` starts."""

import asyncio
import base64
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path
from typing import Any

import hapax

NODE, PROXY = os.environ["HAPAX_NODES"], os.environ["HAPAX_FAULTY_PROXY"]
CASES = json.loads((Path(__file__).parents[2] / "cases.json").read_text())
OPERATION = "sdk.python"


class Declined(Exception):
    pass


class Broken(Exception):
    pass


ERRORS = {"Declined": Declined("no money"), "Broken": Broken(), "NothingHappened": hapax.NothingHappened("the bank is closed"),
          "Mismatch": hapax.Mismatch({"reply": "mismatch"})}
VALUES = {"something without a JSON form": object(), "300000 characters": "x" * 300_000,
          "500 lists, one in another": json.loads("[" * 500 + "]" * 500)}

#: What a process does that is stopped at its work.
STOPPED = """
import hapax, json, sys, time
operation, key, request, options = sys.argv[1:]
work = lambda run: print("works", flush=True) or time.sleep(60)
hapax.Client().execute(operation, key, json.loads(request), work, **json.loads(options))
"""


def plain(value: Any) -> Any:
    """A value of the table: `{"$bytes": …}` is bytes."""
    return base64.b64decode(value["$bytes"]) if isinstance(value, dict) and "$bytes" in value else value


def digits(number: int | None) -> str | None:
    """A revision as the table writes it."""
    return None if number is None else f"{number:d}"


def found(doubt: hapax.Doubt) -> str:
    if doubt.revision is None:
        raise hapax.NothingHappened
    return f"found {digits(doubt.revision)}"


class Case:
    """One case, with a key of its own."""

    def __init__(self, case: dict[str, Any], is_async: bool) -> None:
        self.name, self.steps, self.is_async = case["name"], case["steps"], is_async
        self.key, self.client, self.saved = uuid.uuid4().hex, hapax.Client(), {}
        if "key_age_ms" in case:
            self.key = f"{time.time_ns() // 10**6 - case['key_age_ms']:012x}7{self.key[13:]}"

    def run(self) -> None:
        for step in self.steps:
            meanwhile = threading.Thread(target=self.try_call, args=(step["meanwhile"],)) if "meanwhile" in step else None
            self.failed: Any = None
            if meanwhile:
                meanwhile.start()
            if "stopped" in step:
                self.stop_at_work(step["stopped"])
            elif "execute" in step:
                self.execute(step)
            elif "listed" in step:
                rows = self.client.records(operation=OPERATION)
                assert [row["revisions"] for row in rows if row["key"] == self.key] == [step["listed"]]
            elif "reconcile" in step:
                self.client.reconcile(OPERATION, lambda doubt: doubt.key == self.key and found(doubt), timedelta(0))
            else:
                self.call(step)
            if meanwhile:
                meanwhile.join()
                assert not self.failed, self.failed

    def try_call(self, step: dict[str, Any]) -> None:
        try:
            time.sleep(step["after_ms"] / 1000)
            self.call(step)
        except Exception as error:
            self.failed = error

    def call(self, step: dict[str, Any]) -> None:
        members = {name: self.saved.get(value, value) if isinstance(value, str) else value
                   for name, value in step.get("members", {}).items()}
        try:
            client = hapax.Client(f"{PROXY}/{uuid.uuid4()}/{step['faults']}") if "faults" in step else self.client
            answer = client.call(step["call"], OPERATION, self.key, **members)
        except hapax.HapaxError as error:
            answer = error.answer
        assert answer["reply"] == step["reply"], answer
        assert answer.items() >= step.get("answer", {}).items(), answer
        if "save" in step:
            self.saved["$" + step["save"]] = answer[step["save"]]

    def execute(self, step: dict[str, Any]) -> None:
        options = dict(step["execute"])
        work, request, faults = options.pop("work"), plain(options.pop("request")), options.pop("faults", "")
        options |= {name: int(options[name]) for name in ("revision", "expect") if name in options}
        if options.get("recover"):
            options |= {"recover": found, "recover_after": timedelta(0)}
        with socket.socket() as free:  # Bound, and never listening.
            free.bind(("127.0.0.1", 0))
            places = {"answers": NODE, "gone": "http://127.0.0.1:%d" % free.getsockname()[1],
                      "hangs": f"{PROXY}/{uuid.uuid4()}/claim:hang*"}
            nodes = [places[node] for node in options.pop("nodes", ["answers"])]
            nodes = [f"{PROXY}/{uuid.uuid4()}/{faults}"] if faults else nodes
            timeout = options.pop("within_ms", 10_000) / 1000
            ran, expected = [], {"value": plain(step["value"])} if "value" in step else {}
            begun = time.monotonic()
            try:
                done = self.execute_with(nodes, timeout, request, lambda run: self.work(work, run, begun, ran), options)
                got = {"value": done.value, "replayed": done.replayed}
            except (hapax.HapaxError, Broken) as error:
                got = {"error": type(error).__name__, "value": getattr(error, "value", None), "said": str(error)}
                got |= {name: digits(getattr(error, name)) for name in ("current", "revision") if name in step}
            except ValueError as error:
                got = {"error": "BadValue", "said": str(error)}
        for name in ("error", "replayed", "current", "revision"):
            expected |= {name: step[name]} if name in step else {}
        assert got.items() >= expected.items(), f"{got}, and not {expected}"
        assert len(ran) == (work.get("return") != 8), f"the work ran {len(ran)} times"

    def execute_with(self, nodes: list[str], timeout: float, request: Any, work: Any, options: dict[str, Any]) -> Any:
        options["rejected"] = (Declined,)
        if not self.is_async:
            return hapax.Client(nodes, timeout=timeout).execute(OPERATION, self.key, request, work, **options)

        async def later(run: hapax.AsyncRun) -> Any:
            return await asyncio.to_thread(work, run)

        client = hapax.AsyncClient(nodes, timeout=timeout)
        return asyncio.run(client.execute(OPERATION, self.key, request, later, **options))

    def work(self, work: dict[str, Any], run: Any, begun: float, ran: list[int]) -> Any:
        """Runs in a thread, also for coroutines."""
        do = asyncio.run if self.is_async else lambda value: value
        ran.append(1)
        at = time.monotonic()
        if "checkpoint" in work:
            do(run.checkpoint(work["checkpoint"]))
        if "mark" in work:
            do(run.mark())
        if "mark_and_checkpoint" in work:  # Both at once.
            with ThreadPoolExecutor(2) as pool:
                both = [pool.submit(lambda: do(run.mark())),
                        pool.submit(lambda: do(run.checkpoint(work["mark_and_checkpoint"])))]
                for one in both:
                    one.result()
        if "takes_ms" in work:
            assert not do(run.wait_lost(work["takes_ms"] / 1000)), "the lease was lost"
        if "until_lost_ms" in work:
            assert do(run.wait_lost(10)) and run.is_lost
            late_ms, early_ms = ((time.monotonic() - since) * 1000 - work["until_lost_ms"] for since in (at, begun))
            assert late_ms < 300 and early_ms >= 0, f"reported {late_ms} ms late"
        for step in work.get("calls", []):
            self.call(step)
        if "lost_within_ms" in work:
            assert do(run.wait_lost(work["lost_within_ms"] / 1000)), "the loss was not reported"
        if "raise" in work:
            raise hapax.Reject(work["with"]) if work["raise"] == "Reject" else ERRORS[work["raise"]]
        value = work["return"]
        if value == "last_checkpoint":
            return run.last_checkpoint
        if value == "revisions":
            return f"{digits(run.revision)} after {digits(run.previous) or 'none'}"
        return VALUES.get(value, value) if isinstance(value, str) else plain(value)

    def stop_at_work(self, step: dict[str, Any]) -> None:
        options = dict(step)
        arguments = [OPERATION, self.key, json.dumps(options.pop("request")), json.dumps(options)]
        child = subprocess.Popen([sys.executable, "-c", STOPPED, *arguments], stdout=subprocess.PIPE)
        assert child.stdout and child.stdout.readline() == b"works\n"
        child.send_signal(signal.SIGTERM)
        child.wait()
        child.stdout.close()


class Cases(unittest.TestCase):
    def test_all(self) -> None:
        cases = [Case(case, is_async) for case in CASES for is_async in (False, True)]
        with ThreadPoolExecutor(len(cases)) as pool:
            for case, done in [(case, pool.submit(case.run)) for case in cases]:
                with self.subTest(case.name, is_async=case.is_async):
                    done.result()


if __name__ == "__main__":
    unittest.main()
