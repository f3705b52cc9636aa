"""A `hapax dev` of one check. Linux only."""

import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from three_nodes import is_ready, pid_of

from .json_http import fetch
from .processes import Server, free_ports, until

STOP_TIMEOUT_S = 30
SHARED_MEMORY = Path("/dev/shm")
FREE_BYTES_MIN = 4 << 30


class Cluster:
    def __init__(self, program: str, directory: Path, base: int, count: int) -> None:
        self._program, self._directory = program, directory
        self._ports = [base + 30 + number for number in range(1, count + 1)]
        #: The HTTP API of all nodes, and the client port of the first.
        self.nodes, self.native = ",".join(f"http://127.0.0.1:{port}" for port in self._ports), f"127.0.0.1:{base + 1}"

    @property
    def api_port(self) -> int:
        return self._ports[0]

    def wait(self) -> None:
        until("the nodes to be ready", lambda: all(map(is_ready, self._ports)))

    def call(self, verb: str, **members: object) -> Any:
        return fetch(self._ports[0], f"/v1/{verb}", members)[1]

    def count(self, tenant: str, state: str) -> int:
        status, page = fetch(self._ports[0], f"/v1/records?tenant={tenant}&state={state}&limit=1000")
        assert status == 200 and not page["more"], page
        return len(page["rows"])

    def set_policies(self, text: str) -> None:
        (self._directory / "policies.toml").write_text(text)
        subprocess.run([self._program, "policy", "set", "policies.toml", "--replaces", "0", "--weaken", "--cluster", self.native],
                       cwd=self._directory, check=True, stdout=subprocess.DEVNULL)

    def signal(self, number: int, which: signal.Signals) -> None:
        """Signals a node, counted from 1. One that ends is started again."""
        os.kill(pid_of(self._directory / f"node-{number}/config.toml"), which)

    @contextlib.contextmanager
    def away(self) -> Iterator[None]:
        """Freezes all nodes."""
        with contextlib.ExitStack() as thaw:
            for number in range(1, len(self._ports) + 1):
                self.signal(number, signal.SIGSTOP)
                thaw.callback(self.signal, number, signal.SIGCONT)
            yield

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        self.signal(1, signal.SIGSTOP)
        try:
            # The signal takes effect later, and the other threads serve until then.
            threads = Path(f"/proc/{pid_of(self._directory / 'node-1/config.toml')}/task")
            until("the node to freeze", lambda: _are_stopped(threads))
            yield
        finally:
            self.signal(1, signal.SIGCONT)


def _are_stopped(threads: Path) -> bool:
    try:
        return all("State:\tT" in (it / "status").read_text() for it in threads.iterdir())
    except (FileNotFoundError, ProcessLookupError):
        return False


@contextlib.contextmanager
def running_cluster(program: str, directory: Path, count: int = 1) -> Iterator[Cluster]:
    base, data = free_ports(40), directory / "cluster/data"
    command = [program, "dev", "--nodes", str(count), "--dir", str(data), "--base-port", str(base)]
    with Server(command, {}, data.parent, base + 31) as dev:
        try:
            dev.wait()
            cluster = Cluster(program, data, base, count)
            cluster.wait()
            yield cluster
        finally:
            dev.process.terminate()
            dev.process.wait(STOP_TIMEOUT_S)


@contextlib.contextmanager
def cluster_in_memory(program: str, directory: Path) -> Iterator[Cluster]:
    """One node, in memory if there is room. Behind the writes of a build, a sync can outlast the 2 s that a middleware waits."""
    has_room = os.access(SHARED_MEMORY, os.W_OK) and shutil.disk_usage(SHARED_MEMORY).free >= FREE_BYTES_MIN
    with (
        tempfile.TemporaryDirectory(prefix="hapax-cluster-", dir=SHARED_MEMORY if has_room else directory) as name,
        running_cluster(program, Path(name)) as cluster,
    ):
        yield cluster
