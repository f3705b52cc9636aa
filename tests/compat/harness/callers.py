"""The gateway and the SDKs of a release as callers of a cluster."""

import json
import os
import shutil
import sys
import threading
import uuid
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.parse import parse_qs, urlsplit

from . import PROGRAMS, Json, breaks
from .cluster import Cluster
from .processes import Service, ports, run

SETTINGS = """
tenant = "awkward"
caller = "one"
strict = true

[[route]]
match = "POST /only"
only = ["/amount"]

[[route]]
match = "POST /ignore"
ignore = ["/sent"]

[[route]]
match = "POST /{*path}"
"""


@dataclass(frozen=True)
class Release:
    """A program, and the directory `src/sdk` of its sources."""

    program: Path
    sdks: Path
    #: Whether its users have taken the steps of the upgrade.
    is_today: bool = False

    def source(self, name: str) -> str:
        """A file of the last release's programs, as a user of this release has it."""
        text = (PROGRAMS / name).read_text()
        return breaks.upgraded(text) if self.is_today else text

    def install_typescript_sdk(self, directory: Path) -> None:
        """Makes the SDK the package `hapax` for programs in `directory`."""
        target = directory / "node_modules/hapax"
        shutil.copytree(self.sdks / "typescript", target, ignore=shutil.ignore_patterns("node_modules", "test"))


class Shop(BaseHTTPRequestHandler):
    """A backend like the handlers of `service.py`. The query may also choose the `status`, and bytes of `padding`."""

    ledger = Path(os.devnull)

    def do_PUT(self) -> None:
        self.do_POST()

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status = int(self.headers.get("X-Status", 201))
        if status != 403:
            with self.ledger.open("a") as ledger:
                ledger.write(f"{self.headers['Idempotency-Key']}\n")

        query = {name: int(values[0]) for name, values in parse_qs(urlsplit(self.path).query).items() if values[0].isdigit()}
        body = json.dumps({"receipt": uuid.uuid4().hex, "padding": "x" * query.get("padding", 0)}).encode()
        self.send_response(query.get("status", status))
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        """Logs nothing."""


@contextmanager
def gateway(program: Path, cluster: Cluster, settings: str = SETTINGS, ledger: Path = Shop.ledger) -> Iterator[int]:
    """Runs a gateway before a shop. Yields its port."""
    handler = type("Shop", (Shop,), {"ledger": ledger})
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as shop, ports() as base, TemporaryDirectory() as directory:
        threading.Thread(target=shop.serve_forever, args=(0.02,), daemon=True).start()
        config = Path(directory, "gateway.toml")
        config.write_text(
            f'listen = "127.0.0.1:{base}"\nmetrics = "127.0.0.1:{base + 1}"\nbackend = "http://127.0.0.1:{shop.server_port}"\n'
            f'cluster = "{cluster.seeds}"\n{settings}'
        )
        try:
            with Service(program, "gateway", config, base + 1) as service:
                service.wait_until_ready()
                yield base
        finally:
            shop.shutdown()


def send_awkward_requests(release: Release, cluster: Cluster, prefixes: Sequence[str]) -> dict[str, dict[str, Json]]:
    """Sends every awkward request with a key of each prefix. Returns `reply` and `value`, by prefix and case."""
    with gateway(release.program, cluster) as port, TemporaryDirectory() as directory:
        release.install_typescript_sdk(Path(directory))
        script = shutil.copy(PROGRAMS / "awkward_sdk.mjs", directory)
        env = cluster.env | {"GATEWAY": f"http://127.0.0.1:{port}", "PYTHONPATH": str(release.sdks / "python")}
        found: dict[str, dict[str, Json]] = {prefix: {} for prefix in prefixes}
        for command in (
            (sys.executable, PROGRAMS / "awkward_http.py"),
            (sys.executable, PROGRAMS / "awkward_sdk.py"),
            ("node", script),
        ):
            for prefix, answers in json.loads(run(*command, *prefixes, env=env).stdout).items():
                found[prefix] |= answers
        return found
