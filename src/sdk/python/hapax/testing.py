"""A private node for an application's tests. `hapax.pytest_plugin` has the same as fixtures."""

import contextlib
import os
import random
import shutil
import socket
import subprocess
import tempfile
import time
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from ._client import Client, shared_client
from ._flows.crashes import Crash, crash_everywhere

__all__ = ["Crash", "crash_everywhere", "fresh_tenant", "private_node"]

_START_TIMEOUT_S: Final = 60.0
_STOP_TIMEOUT_S: Final = 30.0
_POLL_INTERVAL_S: Final = 0.02
_STARTS_MAX: Final = 3  # Another process may take a port between the check and the start.
_BASE_PORTS: Final = range(10_000, 20_000)  # Below the ports that systems give to outgoing connections.
_API_OFFSET: Final = 31
_PORT_OFFSETS: Final = (1, 11, 21, _API_OFFSET)


@contextlib.contextmanager
def private_node(program: str | None = None) -> Iterator[str]:
    """Runs a node on free ports in a temporary directory, and gives its address.

    The program is `program`, else that in HAPAX_PROGRAM, else `hapax` on the PATH."""
    name = program or os.environ.get("HAPAX_PROGRAM") or "hapax"
    if not (path := shutil.which(name)):
        raise FileNotFoundError(f"cannot run {name!r}: put hapax on the PATH, or set HAPAX_PROGRAM")
    environment = {variable: value for variable, value in os.environ.items() if not variable.startswith("HAPAX_")}
    for _ in range(_STARTS_MAX):
        with tempfile.TemporaryDirectory(prefix="hapax-") as directory:
            base, log = _free_base(), Path(directory, "log")
            command = [path, "dev", "--nodes", "1", "--dir", str(Path(directory, "data")), "--base-port", str(base)]
            with log.open("wb") as output:
                process = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
            try:
                if _wait_until_ready(process, log):
                    yield f"http://127.0.0.1:{base + _API_OFFSET}"
                    return
                said = log.read_text(errors="replace")
            finally:
                _stop(process)
    raise RuntimeError(f"the node did not start:\n{said}")


@contextlib.contextmanager
def fresh_tenant(node: str) -> Iterator[Client]:
    """Gives a client of a new tenant. Meanwhile new clients use it too, as do decorators and middleware without a `client`."""
    changed = {"HAPAX_NODES": node, "HAPAX_TENANT": f"test-{uuid.uuid4().hex}", "HAPAX_SECURITY_DIR": None}
    before = {name: os.environ.get(name) for name in changed}
    _set_defaults(changed)
    try:
        with contextlib.closing(shared_client()) as client:
            yield client
    finally:
        _set_defaults(before)


def _set_defaults(variables: dict[str, str | None]) -> None:
    for name, value in variables.items():
        if value is None:
            os.environ.pop(name, None)
        else:
            os.environ[name] = value
    shared_client.cache_clear()


def _free_base() -> int:
    for base in random.SystemRandom().sample(_BASE_PORTS, 100):  # Parallel tests may all have seeded `random` alike.
        with contextlib.suppress(OSError), contextlib.ExitStack() as sockets:
            for offset in _PORT_OFFSETS:
                sockets.enter_context(socket.socket()).bind(("127.0.0.1", base + offset))
            return base
    raise RuntimeError("there are no free ports for a node")


def _wait_until_ready(process: subprocess.Popen[bytes], log: Path) -> bool:
    until = time.monotonic() + _START_TIMEOUT_S
    while process.poll() is None and time.monotonic() < until:
        if any(line.startswith(b"ready:") for line in log.read_bytes().splitlines()):
            return True
        time.sleep(_POLL_INTERVAL_S)
    return False


def _stop(process: subprocess.Popen[bytes]) -> None:
    process.terminate()
    try:
        process.wait(_STOP_TIMEOUT_S)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()
