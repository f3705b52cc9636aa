"""Stripe's released clients call an example shop with their automatic retries, through a proxy that loses responses."""

import contextlib
import json
import os
import random
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from .bank import Bank
from .cluster import running_cluster
from .json_http import QuietHandler, connect, serving
from .languages import TASK_TIMEOUT_S, Languages, has_tools
from .processes import Result, Server

PYTHON_CLIENT, NODE_CLIENT = "stripe==17.2.0", "stripe@23.4.0"
CALLERS = Path(__file__).parent / "stripe_callers"
CALLS, LOSS_RATE = 100, 0.3
#: How many of a key's first responses may be lost. The clients try four times, also after a 409, and report the last try.
LOSSY_TRIES = 2
#: Each call that is refused: its order, amount and key, and the code of its error. The bank fails the order `lost`.
REFUSED = [(["o-0", 1, "k"], None), (["o-0", 2, "k"], "mismatch"), (["lost", 1, "l"], "in_doubt"),
           (["long", 1, "k" * 256], "invalid")]
ERROR_TYPES = {"flask": {"mismatch": "APIError", "in_doubt": "APIError", "invalid": "InvalidRequestError"},
               "express": {"mismatch": "StripeAPIError", "in_doubt": "StripeAPIError", "invalid": "StripeInvalidRequestError"}}


def _install(work: Path) -> dict[str, list[str]]:
    """The caller for each shop."""
    shutil.copytree(CALLERS, work, dirs_exist_ok=True)
    python = str(work / "venv/bin/python")
    callers = {"flask": [python, str(work / "test_caller.py")]}
    commands = [[sys.executable, "-m", "venv", "--clear", "venv"],
                [python, "-m", "pip", "install", "-q", "--disable-pip-version-check", PYTHON_CLIENT]]
    if has_tools("typescript"):
        callers["express"] = ["node", str(work / "caller.mjs")]
        commands.append(["npm", "install", "--prefix", ".", "--silent", "--no-audit", "--no-fund", "--ignore-scripts", NODE_CLIENT])

    stamp = work / "installed"
    wanted = json.dumps([sys.version, commands])
    if not stamp.exists() or stamp.read_text() != wanted:
        stamp.unlink(missing_ok=True)
        for command in commands:
            subprocess.run(command, cwd=work, check=True)
        stamp.write_text(wanted)
    return callers


def _lossy(shop: Server, losses: Counter[str]) -> type[QuietHandler]:
    draw = random.Random(os.environ.get("SEED", "0"))
    tries: Counter[str] = Counter()

    class Proxy(QuietHandler):
        def do_POST(self) -> None:
            with contextlib.closing(connect(shop.port)) as connection:
                connection.request("POST", self.path, self.read_body(), dict(self.headers))
                response = connection.getresponse()
                body, key = response.read(), self.headers["Idempotency-Key"]
            tries[key] += 1
            if tries[key] <= LOSSY_TRIES and draw.random() < LOSS_RATE:
                losses[key] += 1
                return
            headers = {name.lower(): value for name, value in response.getheaders() if name.lower() != "transfer-encoding"}
            self.respond(response.status, headers, body)

    return Proxy


def _try(shop: Server, caller: list[str], bank: Bank) -> str:
    losses: Counter[str] = Counter()
    calls = [([f"o-{number}", 1234, None], None) for number in range(1, CALLS)] + REFUSED
    with serving(_lossy(shop, losses)) as url:
        output = subprocess.check_output([*caller, url, json.dumps([call for call, _ in calls])], timeout=TASK_TIMEOUT_S)
    for (call, code), got in zip(calls, json.loads(output), strict=True):
        if code:
            assert got == {"error": ERROR_TYPES[shop.name][code], "code": code}, f"{call} got {got}"
        else:
            assert [{"id": charge["id"]} for charge in bank.ledger[str(call[0])]] == [got], f"{call} got {got}"
    assert sum(map(len, bank.ledger.values())) == CALLS and losses.total() > 0, (bank.ledger, losses)
    return f"{CALLS} calls charged once with {losses.total()} responses lost; refusals: {ERROR_TYPES[shop.name]}"


def check(program: str, languages: Languages, directory: Path) -> Iterator[Result]:
    callers = _install(languages.work / "stripe")
    with running_cluster(program, directory) as cluster:
        for name, command in Languages(directory, list(callers)).applications("shop").items():
            bank = Bank(before=lambda order: order != "lost")
            env = {"HAPAX_NODES": cluster.nodes, "HAPAX_TENANT": name}
            with serving(bank.handler) as url, Server(command, {**env, "BANK": url}, directory / name) as shop:
                shop.wait()
                try:
                    print(f"{name}: {_try(shop, callers[name], bank)}", flush=True)
                    yield Result(name)
                except AssertionError as error:
                    yield Result(name, f"{error}\n{shop.tail()}")
