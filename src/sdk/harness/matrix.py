"""Makes an order of each framework's faulty shop fail in each cell of the matrix, retries it, and judges what is left.

All first tries come before all retries, so the leases of killed shops lapse together."""

import contextlib
import json
import os
import signal
import subprocess
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .bank import Bank
from .cluster import Cluster, cluster_in_memory
from .json_http import BROKEN, RESPONSE_TIMEOUT_S, connect, fetch, serving
from .languages import Languages
from .matrix_cells import CONTROLS, INTERRUPTIONS, PLACES, Cell, all_cells, sample
from .matrix_judge import Evidence, verdict
from .matrix_script import MatrixScript, Order
from .processes import WAIT_TIMEOUT_S, Result, Server, free_ports

SHOPS_AT_ONCE = 3
SAMPLE_CELLS = 12
#: After so long, a shop that ignores SIGTERM is killed, as an orchestrator does it.
STOP_TIMEOUT_S = 15
RETRY_BACKOFF_S = 0.2
#: The places that every shop has.
PLACES_MIN = {"before", "after", "commit"}
GATEWAY_FILE = """listen = "127.0.0.1:{port}"
metrics = "127.0.0.1:{metrics}"
backend = "http://127.0.0.1:{backend}"
caller = "one"
"""


@dataclass
class Trial:
    """One shop, with its bank and its script."""

    name: str
    cluster: Cluster
    bank: Bank
    script: MatrixScript
    #: Where orders go.
    front: Server
    #: What gets the signals.
    victim: Server

    def cells(self, is_sample: bool) -> list[Cell]:
        places = set(fetch(self.front.port, "/places")[1])
        assert PLACES_MIN <= places <= set(PLACES), f"{self.name} has the places {places}"
        cells = [it for it in all_cells() if it.place in places]
        if is_sample:
            cells = sample(cells, f"{os.environ.get('SEED', 0)} {self.name}", SAMPLE_CELLS)
        return [*(it for it in CONTROLS if it.place in places), *cells]

    def run(self, is_sample: bool) -> list[Result]:
        orders = [self._fail(cell) for cell in self.cells(is_sample)]

        verdicts: Counter[str] = Counter()
        results = [self._result(order, verdicts) for order in orders]
        print(f"{self.name}: {len(orders)} orders; {', '.join(f'{n} {it}' for it, n in sorted(verdicts.items()))}", flush=True)

        if any(it.failure for it in results):
            print(f"the end of the log of {self.name}:\n{self.front.tail()}", flush=True)
        return results

    def _result(self, order: Order, verdicts: Counter[str]) -> Result:
        try:
            verdicts[self._judge(order)] += 1
        except AssertionError as error:
            return Result(f"{self.name}: {order.cell}", str(error))
        return Result(f"{self.name}: {order.cell}")

    def _judge(self, order: Order) -> str:
        assert order.arrived.is_set(), "its first try did not reach the place"
        ending = verdict(self._retry(order))
        assert order.cell not in CONTROLS or ending == "replayed", f"nothing failed, but it ended as: {ending}"
        return ending

    def _fail(self, cell: Cell) -> Order:
        """The first try."""
        name = f"o-{len(self.script.orders)}"
        order = self.script.orders[name] = Order(name, cell)
        with contextlib.closing(connect(self.front.port)) as connection, contextlib.suppress(*BROKEN):
            try:
                connection.request("POST", cell.path, json.dumps({"order": name}), _headers(order))
                if cell.how in INTERRUPTIONS:
                    order.arrived.wait(RESPONSE_TIMEOUT_S)
                if cell.how == "hang-up":
                    connection.close()
                elif cell.how.startswith("SIG"):
                    self._end_shop(order, signal.Signals[cell.how])
                else:
                    connection.getresponse().read()
            finally:
                order.go_on.set()
        order.arrived.wait(RESPONSE_TIMEOUT_S)
        return order

    def _end_shop(self, order: Order, which: signal.Signals) -> None:
        os.killpg(self.victim.process.pid, which)
        order.go_on.set()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.victim.process.wait(STOP_TIMEOUT_S)
        self.victim.kill_and_restart()
        _wait_until_loaded(self.front)

    def _retry(self, order: Order) -> Evidence:
        runs = order.runs
        status, body = self._send_until_decided(order)
        doubts = fetch(self.cluster.api_port, f"/v1/records?tenant={self.name}&state=in_doubt&limit=1000")[1]["rows"]
        return Evidence(charges=len(self.bank.ledger[order.name]), rows=fetch(self.front.port, f"/rows/{order.name}")[1]["rows"],
                        chosen_status=order.cell.status, retry_ran=order.runs > runs, retry_status=status, retry_body=body,
                        is_listed_in_doubt=any(row["key"] == order.name for row in doubts))

    def _send_until_decided(self, order: Order) -> tuple[int, Any]:
        """Retries as a client does. On a busy machine, a retry may itself time out."""
        deadline = time.monotonic() + WAIT_TIMEOUT_S
        while True:
            runs = order.runs
            status, body = fetch(self.front.port, order.cell.path, {"order": order.name}, _headers(order))
            is_transient = isinstance(body, dict) and body.get("reply") in ("in_flight", "unavailable", "ended")
            has_timed_out = order.cell.how == "timeout" and status >= 408 and order.runs > runs
            if not (is_transient or has_timed_out) or time.monotonic() > deadline:
                return status, body
            time.sleep(RETRY_BACKOFF_S)


def _headers(order: Order) -> dict[str, str]:
    return {"Content-Type": "application/json", "Idempotency-Key": order.name, "X-Order": order.name}


def _wait_until_loaded(shop: Server) -> None:
    """Some listen before they have loaded their application."""
    shop.wait()
    fetch(shop.port, "/places")


def _try_shop(name: str, command: list[str], program: str, cluster: Cluster, directory: Path, is_sample: bool) -> list[Result]:
    bank, script = Bank(), MatrixScript()
    with serving(bank.handler) as bank_url, serving(script.handler) as script_url, contextlib.ExitStack() as servers:
        unprotected = {"BANK": bank_url, "SCRIPT": script_url}
        env = {**unprotected, "HAPAX_NODES": cluster.nodes, "HAPAX_CLUSTER": cluster.native, "HAPAX_TENANT": name}
        if not name.startswith("gateway"):
            front = victim = servers.enter_context(Server(command, env, directory / name))
        else:
            backend = servers.enter_context(Server(command, unprotected, directory / f"behind-{name}"))
            port, file = free_ports(2), directory / f"{name}.toml"
            file.write_text(GATEWAY_FILE.format(port=port, metrics=port + 1, backend=backend.port))
            front = servers.enter_context(Server([program, "gateway", "--config", str(file)], env, directory / name, port))
            victim = front if name == "gateway" else backend
            backend.wait()
        _wait_until_loaded(front)
        return Trial(name, cluster, bank, script, front, victim).run(is_sample)


def check(program: str, languages: Languages, directory: Path, is_sample: bool = False) -> Iterator[Result]:
    rust = ("layer", "gateway", "gateway-backend") if languages.has_rust else ()
    commands = {**languages.applications("faulty-shop"), **{name: [program, "faulty-shop"] for name in rust}}
    with cluster_in_memory(program, directory) as cluster, ThreadPoolExecutor(SHOPS_AT_ONCE) as pool:
        trials = [pool.submit(_try_shop, name, it, program, cluster, directory, is_sample) for name, it in commands.items()]
        for trial in trials:
            yield from trial.result()


def check_sample(program: str, languages: Languages, directory: Path) -> Iterator[Result]:
    return check(program, languages, directory, is_sample=True)
