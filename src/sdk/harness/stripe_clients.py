"""Stripe's released clients call an example shop with their automatic retries, through a proxy that loses responses. They also
call a service that advises on retries: directly, through the gateway and through a middleware."""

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
from .cluster import Cluster, running_cluster
from .json_http import QuietHandler, connect, serving
from .languages import SDK, TASK_TIMEOUT_S, Languages, has_tools
from .processes import Result, Server, free_ports
from .stripe_service import REFUSALS, Service

PYTHON_CLIENT, NODE_CLIENT = "stripe==17.2.0", "stripe@23.4.0"
FLASK = "flask==3.1.3"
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
                [python, "-m", "pip", "install", "-q", "--disable-pip-version-check", PYTHON_CLIENT, FLASK]]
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


def _advised(caller: list[str], way: str, program: str, cluster: Cluster, home: Path, work: Path) -> object:
    """What a client gets for each order of the service, and what that service has seen."""
    service, port = Service(), free_ports(2)
    home.mkdir()
    with serving(service.handler()) as url, contextlib.ExitStack() as running:
        (home / "gateway.toml").write_text(
            f'listen = "127.0.0.1:{port}"\nmetrics = "127.0.0.1:{port + 1}"\nbackend = "{url}"\ncaller = "one"\n')
        fronts = {"gateway": [program, "gateway", "--config", str(home / "gateway.toml")],
                  "middleware": [str(work / "venv/bin/flask"), "--app", str(work / "relay.py"), "run", "--port", str(port)]}
        if way in fronts:
            env = {"SERVICE": url, "HAPAX_NODES": cluster.nodes, "HAPAX_CLUSTER": cluster.native, "HAPAX_TENANT": home.name,
                   "PYTHONPATH": str(SDK / "python"), "PYTHONDONTWRITEBYTECODE": "1"}
            running.enter_context(Server(fronts[way], env, home / way, port)).wait()
        calls = json.dumps([[order, 1, None] for order in REFUSALS])
        front = f"http://127.0.0.1:{port}" if way in fronts else url
        output = subprocess.check_output([*caller, front, calls], timeout=TASK_TIMEOUT_S)
    return json.loads(output), service.requests, service.charges


def _results_in_typescript(cluster: Cluster, work: Path) -> Result:
    service = Service()
    with serving(service.handler()) as url:
        output = subprocess.check_output(["node", work / "results.mjs", url, SDK / "typescript"],
                                         env=os.environ | {"HAPAX_NODES": cluster.nodes}, timeout=TASK_TIMEOUT_S)
    is_replayed = json.loads(output) == 2 * [{"id": "ch_result", "object": "charge"}] and service.requests.total() == 1
    return Result("results in TypeScript", None if is_replayed else f"{output!r} after {service.requests}")


def check(program: str, languages: Languages, directory: Path) -> Iterator[Result]:
    work = languages.work / "stripe"
    callers = _install(work)
    with running_cluster(program, directory) as cluster:
        for name, caller in callers.items():
            ends = {way: _advised(caller, way, program, cluster, directory / f"{name}-{way}", work)
                    for way in ("direct", "gateway", "middleware")}
            yield Result(f"the client of {name}: advice", None if all(it == ends["direct"] for it in ends.values()) else str(ends))
        if "express" in callers:
            yield _results_in_typescript(cluster, work)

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
