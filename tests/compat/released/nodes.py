"""The nodes that `src/sdk/check` of a release gives its tests, with that release's proxy."""

import runpy
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from harness.cluster import API
from harness.processes import TIMEOUT_S, environment, ports, until


@contextmanager
def dev(program: Path, *options: str) -> Iterator[tuple[Path, int]]:
    """Runs `hapax dev`. Yields its directory and its base port."""
    with TemporaryDirectory() as name, ports() as base, Path(name, "log").open("wb") as output:
        log = Path(output.name)
        command = (str(program), "dev", "--dir", f"{name}/data", "--base-port", str(base), *options)
        process = subprocess.Popen(command, env=environment(), stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        try:
            until("hapax dev", lambda: "\nready:" in f"\n{log.read_text()}" or process.poll() is not None)
            assert process.poll() is None, f"hapax dev has ended:\n{log.read_text()}"
            yield Path(name, "data"), base
        finally:
            process.terminate()
            try:
                process.wait(TIMEOUT_S)
            finally:
                process.kill()


@contextmanager
def single_nodes(program: Path, sdks: Path) -> Iterator[dict[str, str]]:
    """Yields the variables that name an open node, a proxy before it that loses messages, and a secure node."""
    with dev(program, "--nodes=1") as (_, base), dev(program, "--nodes=1", "--secure") as (directory, secure):
        proxy = runpy.run_path(str(sdks / "faulty_proxy.py"))["Proxy"](("127.0.0.1", base + API))
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            yield {
                "HAPAX_NODES": f"http://127.0.0.1:{base + API}",
                "HAPAX_FAULTY_PROXY": f"http://127.0.0.1:{proxy.server_port}",
                "HAPAX_SECURE_NODE": f"https://127.0.0.1:{secure + API}",
                "HAPAX_SECURE_USER": str(directory / "pki/dev"),
                "HAPAX_PROGRAM": str(program),
            }
        finally:
            proxy.shutdown()


@contextmanager
def three_nodes(program: Path, sdks: Path) -> Iterator[dict[str, str]]:
    """Yields the variables of a test that freezes one of three nodes."""
    lender = runpy.run_path(str(sdks / "three_nodes.py"))["ThreeNodes"]
    with dev(program, "--nodes=3") as (directory, base), lender(directory, base).lent() as env:
        yield env
