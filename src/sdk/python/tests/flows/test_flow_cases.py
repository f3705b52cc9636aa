"""The cases that all SDKs share."""

import json
from datetime import timedelta
from pathlib import Path

import pytest
from support import record

import hapax

CASES = json.loads((Path(__file__).resolve().parents[3] / "flow-cases.json").read_text())["cases"]
ERRORS = {"reject": hapax.Reject, "nothing_happened": hapax.NothingHappened, "nothing": hapax.NothingHappened, "fail": OSError,
          "unknown": OSError}


@pytest.mark.parametrize("case", CASES, ids=lambda case: case["name"])
def test_case(client, case):
    keys, ran = {}, []

    def act(step, does, value, key=None):
        assert key is None or keys.setdefault(step["name"], key) == key
        if does in ERRORS:
            raise ERRORS[does](value)
        return value

    def take(run, step):
        def work(*key):
            ran.append(step["name"])
            return act(step, step["does"], step.get("value"), *key)

        options = {"repeat_within": timedelta(milliseconds=step["repeat_within_ms"])} if "repeat_within_ms" in step else {}
        if "lookup" in step:
            options = {"lookup": lambda key: act(step, step["lookup"], "found", key), "after": "0s"}
        try:
            return getattr(run, step.get("kind", "step"))(step["name"], work, **options)
        except Exception:
            if not step.get("catch"):
                raise
            return "caught"

    @hapax.flow("pay", key=lambda key: key, wait_ms=0)
    def flow(key, run):
        return act(None, attempt.get("then"), [take(run, step) for step in attempt["steps"]])

    for attempt in case["attempts"]:
        ran.clear()
        try:
            got = "success", flow("k")
        except hapax.Rejected as refusal:
            got = "rejected", refusal.value
        except (hapax.InFlight, hapax.InDoubt, OSError) as error:
            got = getattr(error, "reply", "own"), None
        assert (got, ran) == ((attempt["gets"], attempt.get("result")), attempt["ran"])

        row = record(client, "k")
        assert row.get("flow", {}).get("blocked", False) == attempt.get("blocked", False)
        if "verdict" in attempt:
            client.call("resolve", "pay", "k", token=row["token"], reason="a test", **attempt["verdict"])
