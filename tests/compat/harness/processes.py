"""Commands, and processes that serve.

A process ends with its `with` block, and with this program however that ends. Ports come from the blocks that the tests in Rust
use, under the same locks."""

import http.client
import os
import socket
import ssl
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

TIMEOUT_S = 90
POLL_INTERVAL_S = 0.05
PORTS_FIRST, PORTS_IN_BLOCK, PORT_BLOCKS = 10_000, 48, 208


def environment(more: Mapping[str, str] | None = None) -> dict[str, str]:
    """This process's environment without settings of Hapax, and `more`."""
    own = {name: value for name, value in os.environ.items() if not name.startswith("HAPAX_")}
    return own | {"PYTHONDONTWRITEBYTECODE": "1", **(more or {})}


def run(
    *command: str | Path,
    cwd: Path | None = None,
    env: Mapping[str, str] | None = None,
    check: bool = True,
    timeout_s: float = TIMEOUT_S,
) -> subprocess.CompletedProcess[str]:
    """Runs a command to its end. With `check`, a status other than 0 is an error that shows the output."""
    ran = subprocess.run(
        command,
        cwd=cwd,
        env=environment(env),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        errors="replace",
        timeout=timeout_s,
        check=False,
    )
    if check and ran.returncode != 0:
        raise AssertionError(f"status {ran.returncode}: {' '.join(map(str, command))}\n{ran.stdout}{ran.stderr}")
    return ran


def until(what: str, holds: Callable[[], bool]) -> None:
    """Waits for a condition."""
    deadline = time.monotonic() + TIMEOUT_S
    while not holds():
        if time.monotonic() > deadline:
            raise AssertionError(f"waited {TIMEOUT_S} s for {what}")
        time.sleep(POLL_INTERVAL_S)


def get(port: int, path: str, certificate: Path | None = None) -> tuple[int, str]:
    """The status and the body of an answer from this machine."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)
    if certificate:
        context = ssl.create_default_context(cafile=certificate / "ca.crt")
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        context.load_cert_chain(certificate / "own.crt", certificate / "own.key")
        connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=TIMEOUT_S, context=context)
    try:
        connection.request("GET", path)
        answer = connection.getresponse()
        return answer.status, answer.read().decode()
    finally:
        connection.close()


@contextmanager
def ports() -> Iterator[int]:
    """The first port of a free block."""
    for step in range(PORT_BLOCKS):
        base = PORTS_FIRST + (os.getpid() + step) % PORT_BLOCKS * PORTS_IN_BLOCK
        with socket.socket(type=socket.SOCK_DGRAM) as lock:
            try:
                lock.bind(("127.0.0.1", base))
                with ExitStack() as probes:
                    for port in range(base, base + PORTS_IN_BLOCK):
                        probes.enter_context(socket.create_server(("127.0.0.1", port)))
            except OSError:
                continue
            yield base
            return
    raise AssertionError("no block of ports is free")


class Service:
    """A node or a gateway."""

    def __init__(self, program: Path, role: str, config: Path, monitor: int, env: Mapping[str, str] | None = None) -> None:
        self.log, self._monitor = config.with_suffix(".log"), monitor
        with self.log.open("ab") as log:
            command = [str(program), role, "--config", config.name, "--end-with-stdin"]
            self._process = subprocess.Popen(
                command, cwd=config.parent, env=environment(env), stdin=subprocess.PIPE, stdout=log, stderr=log
            )

    def __enter__(self) -> Service:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        self._process.kill()
        self._process.communicate()
        if error:
            error.add_note(f"the end of {self.log.name}:\n" + "\n".join(self.log.read_text().splitlines()[-10:]))

    def wait_until_ready(self, certificate: Path | None = None) -> None:
        def is_ready() -> bool:
            assert self._process.poll() is None, f"it ended with status {self._process.returncode}"
            with suppress(OSError, http.client.HTTPException):
                return get(self._monitor, "/readyz", certificate)[0] == 200
            return False

        until(f"/readyz of {self.log.stem}", is_ready)

    def stop(self) -> None:
        """Ends it in order. Without this, it is killed."""
        self._process.terminate()
        assert self._process.wait(TIMEOUT_S) == 0, f"it stopped with status {self._process.returncode}"
