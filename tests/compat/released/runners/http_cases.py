"""Runs `http-cases.json` with the harness of a release, and prints what `unit_tests.py` prints.

    PYTHONPATH=SDKS http_cases.py PROGRAM DIRECTORY COMMANDS

COMMANDS is JSON: the command of each subject, by name. This is a process of its own because both harnesses have one name."""

import importlib
import json
import os
import signal
import sys
from pathlib import Path
from types import SimpleNamespace

program, directory, commands = sys.argv[1:]
del os.environ["PYTHONPATH"]
# The harness ends its servers as it unwinds.
signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
languages = SimpleNamespace(applications=lambda _: json.loads(commands))
for result in importlib.import_module("harness.subjects").check(program, languages, Path(directory)):
    verdict = "passed" if result.failure is None else "failed"
    print("VERDICT", json.dumps({"name": result.name, "verdict": verdict, "detail": result.failure or ""}), flush=True)
print("FINISHED")
