"""Free ports, servers that end with their check, and waiting for a condition."""

import contextlib
import os
import random
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

WAIT_TIMEOUT_S = 120
POLL_INTERVAL_S = 0.05
_taken: set[int] = set()


@dataclass(frozen=True)
class Result:
    """How one test ended."""

    name: str
    failure: str | None = None


def until(what: str, holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + WAIT_TIMEOUT_S
    while not holds():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {WAIT_TIMEOUT_S} s for {what}")
        time.sleep(POLL_INTERVAL_S)


def free_ports(count: int = 1) -> int:
    """The first of up to 40 free ports, below those that the system gives to clients."""
    bases = [base for base in range(20_000, 32_000, 40) if base not in _taken]
    for base in random.sample(bases, len(bases)):
        with contextlib.suppress(OSError), contextlib.ExitStack() as sockets:
            for port in range(base, base + count):
                sockets.enter_context(socket.socket()).bind(("127.0.0.1", port))
            _taken.add(base)
            return base
    raise SystemExit(f"no {count} free ports in a row")


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Server:
    """A process group that serves on a port. It gets the port as `PORT`, and a directory of its own as `TMPDIR`."""

    def __init__(self, command: Sequence[str], env: Mapping[str, str], directory: Path, port: int | None = None) -> None:
        directory.mkdir()
        self.name, self.port, self._command, self._log = directory.name, port or free_ports(), command, directory / "log"
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("HAPAX_")}
        self._env = {**inherited, **env, "PORT": str(self.port), "TMPDIR": str(directory)}

    def __enter__(self) -> Server:
        with self._log.open("ab") as log:
            self.process = subprocess.Popen(self._command, env=self._env, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            start_new_session=True)
        return self

    def __exit__(self, *_: object) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def wait(self) -> None:
        until(f"{self.name} to listen", lambda: listens(self.port) or self.process.poll() is not None)
        if self.process.poll() is not None:
            raise SystemExit(f"{self.name} has ended:\n{self.tail()}")

    def kill_and_restart(self) -> None:
        self.__exit__()
        until(f"the port of {self.name} to close", lambda: not listens(self.port))
        self.__enter__().wait()

    def log(self) -> str:
        return self._log.read_text(errors="replace")

    def tail(self) -> str:
        return self.log()[-3000:]
