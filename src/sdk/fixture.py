"""The nodes and the faulty proxy that an SDK's tests share.

The tests of Go and Java run this file. It prints `NAME=value` lines and an empty line, and serves until its standard input
ends. So the nodes also end with tests that are killed. With the argument `program`, it only finds the program.
"""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path

from faulty_proxy import Proxy
from harness.processes import free_ports, until

TARGET = Path(__file__).resolve().parents[2] / "target"
PROFILES = ("debug", "quick", "release")  # As in java/pom.xml.
API_OFFSET = 31
STARTS_MAX = 5
STOP_TIMEOUT_S = 30


def find_program(named: str | None = None) -> str:
    """The program that is named, else HAPAX_PROGRAM, else the checkout's build, else `hapax` on the PATH."""
    named = named or os.environ.get("HAPAX_PROGRAM")
    candidates = [named] if named else [*(str(TARGET / profile / "hapax") for profile in PROFILES), "hapax"]
    for candidate in candidates:
        if found := shutil.which(candidate):
            return os.path.abspath(found)
    raise SystemExit(f"the tests need the program hapax, and found none (tried {', '.join(candidates)}): "
                     "run `cargo build --bin hapax`, or set HAPAX_PROGRAM to its absolute path")


def neutral_environment() -> dict[str, str]:
    """The environment without the settings of the user's own cluster."""
    return {name: value for name, value in os.environ.items() if not name.startswith("HAPAX_")}


@contextlib.contextmanager
def cluster(program: str, directory: Path, *options: str, count: int = 1) -> Iterator[int]:
    """Serves with its data in `directory`, and yields its base port."""
    log = directory.with_suffix(".log")
    for _ in range(STARTS_MAX):  # Other tests may take a port first.
        base = free_ports(40)
        command = [program, "dev", "--nodes", str(count), "--dir", str(directory), "--base-port", str(base), *options]
        with log.open("wb") as output:
            process = subprocess.Popen(command, env=neutral_environment(), stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        try:
            if _becomes_ready(process, log):
                yield base
                return
        finally:
            _stop(process)

        if "already in use" not in log.read_text():
            break
        shutil.rmtree(directory, ignore_errors=True)
    raise SystemExit(f"{program} does not serve:\n{log.read_text()}")


def _becomes_ready(process: subprocess.Popen[bytes], log: Path) -> bool:
    try:
        until("the node", lambda: process.poll() is not None or re.search(rb"^ready:", log.read_bytes(), re.M))
    except TimeoutError:
        return False
    return process.poll() is None


def _stop(process: subprocess.Popen[bytes]) -> None:
    process.send_signal(signal.SIGINT)
    try:
        process.wait(STOP_TIMEOUT_S)
    except subprocess.TimeoutExpired:
        process.kill()
        raise SystemExit("a node did not end in time") from None


@contextlib.contextmanager
def shared_nodes(program: str) -> Iterator[dict[str, str]]:
    """A plain node, the proxy before it, and a node with TLS. Yields the variables that name them."""
    with (
        tempfile.TemporaryDirectory(prefix="hapax-sdk-") as directory,
        cluster(program, Path(directory, "open")) as plain,
        cluster(program, Path(directory, "secure"), "--secure") as secure,
        Proxy(("127.0.0.1", plain + API_OFFSET)) as proxy,
    ):
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            yield {
                "HAPAX_NODES": f"http://127.0.0.1:{plain + API_OFFSET}",
                "HAPAX_FAULTY_PROXY": f"http://127.0.0.1:{proxy.server_port}",
                "HAPAX_SECURE_NODE": f"https://127.0.0.1:{secure + API_OFFSET}",
                "HAPAX_SECURE_USER": str(Path(directory, "secure/pki/dev")),
                "HAPAX_PROGRAM": program,
            }
        finally:
            proxy.shutdown()


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    program = find_program()
    with contextlib.ExitStack() as running:
        variables = {"HAPAX_PROGRAM": program} if sys.argv[1:] == ["program"] else running.enter_context(shared_nodes(program))
        print("".join(f"{name}={value}\n" for name, value in variables.items()), flush=True)
        sys.stdin.read()


if __name__ == "__main__":
    main()
