"""The reader's machine: a node, the shop, a gateway, and a shell in which the page's commands run."""

import http.client
import json
import os
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from compat.harness import cluster
from compat.harness.processes import TIMEOUT_S, Service, ports, run

from . import shop
from .guide import Block, block

#: The blocks that a test has run or saved.
USED: set[Block] = set()


@dataclass(frozen=True)
class Charge:
    """A client's request."""

    merchant: str
    key: str | None
    amount: int = 12
    note: str = ""


@dataclass(frozen=True)
class Response:
    status: int
    content_type: str | None
    body: bytes
    #: Whether the gateway has replayed it.
    is_replay: bool = field(compare=False)


class Site:
    def __init__(self, stack: ExitStack, program: Path, keys: shop.Keys, env: Mapping[str, str]) -> None:
        self._program, self._gateway = program, ExitStack()
        self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="hapax-migrating-", dir="/var/tmp")))
        cluster.write_configs(self.directory / "nodes", 1)
        self.cluster = stack.enter_context(cluster.serving(program, self.directory / "nodes"))
        self.shop = shop.Shop(keys)
        self._shop_port, self._gateway_port = stack.enter_context(shop.serving(self.shop)), stack.enter_context(ports())
        stack.push(self._gateway)
        (self.directory / "bin").mkdir()
        (self.directory / "bin/hapax").symlink_to(program)
        path = f"{self.directory / 'bin'}:{env.get('PATH', os.environ['PATH'])}"
        self._env = {**env, "HAPAX_CLUSTER": self.cluster.seeds, "PATH": path, "no_proxy": "127.0.0.1"}

    def _text(self, part: str) -> str:
        """The block that `part` matches, with this site's ports."""
        USED.add(found := block(part))
        moved = {3000: self._shop_port, 8080: self._gateway_port, 7441: self._gateway_port + 1}
        moved |= {7401: self.cluster.base + cluster.CLIENT, 7421: self.cluster.base + cluster.MONITOR}
        text = found.text
        for old, new in moved.items():
            text = text.replace(f"127.0.0.1:{old}", f"127.0.0.1:{new}")
        return text

    def run(self, part: str, status: int = 0) -> str:
        """Runs the block that `part` matches, and returns its output."""
        text = self._text(part)
        ran = run("bash", "-euo", "pipefail", "-c", text, cwd=self.directory, env=self._env, check=False)
        assert ran.returncode == status, f"status {ran.returncode}:\n{text}{ran.stdout}{ran.stderr}"
        return ran.stdout + ran.stderr

    def save(self, part: str, name: str) -> None:
        """Saves the block that `part` matches as a file."""
        (self.directory / name).write_text(self._text(part))

    def start_gateway(self) -> None:
        """Starts it with `gateway.toml`, in place of one that runs."""
        self._gateway.close()
        gateway = Service(self._program, "gateway", self.directory / "gateway.toml", self._gateway_port + 1)
        self._gateway.enter_context(gateway).wait_until_ready()

    def directly(self, charge: Charge) -> Response:
        return _send(self._shop_port, charge)

    def through_gateway(self, charge: Charge) -> Response:
        return _send(self._gateway_port, charge)


def body_of(charge: Charge) -> str:
    return json.dumps({"amount": charge.amount, "note": charge.note}, indent=1, ensure_ascii=False)


def _send(port: int, charge: Charge) -> Response:
    headers = {"Host": "api.shop.example", "Content-Type": "application/json", "X-Merchant": charge.merchant}
    headers |= {} if charge.key is None else {"Idempotency-Key": charge.key}
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)) as connection:
        connection.request("POST", "/charges", body_of(charge).encode(), headers)
        answer = connection.getresponse()
        return Response(answer.status, answer.getheader("Content-Type"), answer.read(), "Idempotent-Replayed" in answer.headers)


@contextmanager
def running(keys: shop.Keys, env: Mapping[str, str]) -> Iterator[Site]:
    """A new site, without a gateway. In `env`, the page's commands reach the shop's keys."""
    with ExitStack() as stack:
        yield Site(stack, Path(os.environ["MIGRATING_PROGRAM"]), keys, env)
